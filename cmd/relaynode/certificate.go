package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/msgpath/msgpath/node"
)

// reloadEvery is how often the certificate's files are read again, so that a renewal needs no restart.
const reloadEvery = time.Minute

// A certificate is the one for secure WebSocket, as its files had it last.
type certificate struct {
	certFile, keyFile string
	logger            *slog.Logger // set before the node listens

	mu      sync.Mutex
	current *tls.Certificate
	read    time.Time
}

// setTLS applies --tls-cert and --tls-key.
func (f *flags) setTLS(o *node.Options) error {
	if f.TLSCert == "" && f.TLSKey == "" {
		return nil
	}
	f.certificate = &certificate{certFile: f.TLSCert, keyFile: f.TLSKey}
	o.TLS = &tls.Config{GetCertificate: f.certificate.get}
	if f.TLSCert == "" || f.TLSKey == "" {
		return errors.New("--tls-cert and --tls-key: give both")
	}
	return wrong("--tls-cert and --tls-key", f.certificate.load())
}

func (c *certificate) load() error {
	c.read = time.Now()
	pair, err := tls.LoadX509KeyPair(c.certFile, c.keyFile)
	if err != nil {
		return fmt.Errorf("want a certificate chain and its key in PEM: %w", err)
	}
	c.current = &pair
	return nil
}

// get keeps the last certificate if the files are unusable, as they are halfway through a renewal.
func (c *certificate) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.read) >= reloadEvery {
		if err := c.load(); err != nil {
			c.logger.Warn("certificate not reloaded, the last one stays in use", "file", c.certFile, "error", err)
		}
	}
	return c.current, nil
}
