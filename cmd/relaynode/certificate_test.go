package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// writeCertificate writes cert.pem and key.pem.
func writeCertificate(t *testing.T, serial int64) {
	t.Helper()
	public, private, errKey := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{SerialNumber: big.NewInt(serial)}
	cert, errCert := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(errKey, errCert, err,
		os.WriteFile("cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600),
		os.WriteFile("key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600),
	); err != nil {
		t.Fatal(err)
	}
}

const (
	wssListen = "--listen=/ip4/127.0.0.1/tcp/0/wss "
	wssFiles  = "--tls-cert=cert.pem --tls-key=key.pem "
)

func TestCertificateIsRenewed(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		writeCertificate(t, 1)
		var f flags
		o, err := configure(&f, strings.Fields(wssListen+wssFiles+"--announce=/dns4/node.example/tcp/443/wss"), io.Discard, io.Discard)
		if err != nil || len(o.Announce) != 1 {
			t.Fatal(o.Announce, err)
		}
		log := make(p2ptest.Log, 1)
		f.certificate.logger = slog.New(log)
		serves := func(serial int64) {
			t.Helper()
			if c, err := o.TLS.GetCertificate(nil); err != nil || c.Leaf.SerialNumber.Int64() != serial {
				t.Fatalf("error %v, or not certificate %d", err, serial)
			}
		}
		writeCertificate(t, 2)
		serves(1)
		time.Sleep(certReloadInterval)
		serves(2)
		if err := os.Remove("key.pem"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(certReloadInterval)
		serves(2)
		if len(log) != 1 {
			t.Error("no warning")
		}
	})
}

func TestAddressFlagsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	writeCertificate(t, 1)
	for args, want := range map[string]string{
		wssListen:                       "secure WebSocket requires --tls-cert",
		wssFiles:                        "--tls-cert requires a --listen address that ends in /wss",
		wssListen + "--tls-key=key.pem": "--tls-cert and --tls-key: give both",
		wssListen + "--tls-cert=key.pem --tls-key=cert.pem": "--tls-cert and --tls-key: want a certificate chain",
		wssListen + "--tls-cert=none.pem --tls-key=key.pem": "none.pem",
		"--announce=/ip4/0.0.0.0/tcp/1":                     `--announce: "/ip4/0.0.0.0/tcp/1": want the IP address`,
	} {
		if _, err := configure(new(flags), strings.Fields(args), io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", args, err, want)
		}
	}
}
