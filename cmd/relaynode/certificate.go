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

// certReloadInterval is how often the certificate's files are read again, so that a renewal needs no restart.
const certReloadInterval = time.Minute

// A certificate holds the TLS certificate for secure WebSocket, and reloads it from its files.
type certificate struct {
	certFile, keyFile string
	logger            *slog.Logger // set before the node listens

	mu              sync.Mutex
	current         *tls.Certificate
	lastLoadAttempt time.Time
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
	return flagError("--tls-cert and --tls-key", f.certificate.load())
}

func (c *certificate) load() error {
	c.lastLoadAttempt = time.Now()
	pair, err := tls.LoadX509KeyPair(c.certFile, c.keyFile)
	if err != nil {
		return fmt.Errorf("want a certificate chain and its key in PEM: %w", err)
	}
	c.current = &pair
	return nil
}

// get returns the certificate for a handshake, after reloading it if certReloadInterval has passed. It keeps the
// previous certificate if the files are unusable, as they are halfway through a renewal.
func (c *certificate) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.lastLoadAttempt) >= certReloadInterval {
		if err := c.load(); err != nil {
			c.logger.Warn("certificate not reloaded, the last one stays in use", "file", c.certFile, "error", err)
		}
	}
	return c.current, nil
}
