package postgres_test

import (
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive/postgres"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// Anybody can get a certificate from a public CA, so without sslrootcert, verify-ca must check the host name too.
func TestCertificateOfAnotherHost(t *testing.T) {
	u, root := serveTLS(t)
	t.Setenv("SSL_CERT_FILE", root) // Go reads this once, so no other test may use the system's roots
	t.Setenv("HOME", t.TempDir())   // hides ~/.postgresql/root.crt
	t.Setenv("PGSSLROOTCERT", "")
	u.RawQuery = "sslmode=verify-ca"
	open(t, u.String())

	u.Host = "localhost:" + u.Port()
	open(t, u.String()+"&sslrootcert="+url.QueryEscape(root))

	db, err := postgres.Open(t.Context(), u.String())
	if err == nil {
		t.Fatalf("the certificate of another host was accepted; Close returned %v", db.Close())
	}
	if !strings.Contains(err.Error(), "not localhost") {
		t.Errorf("got error %v, want one about the certificate's host name", err)
	}
}

// serveTLS starts a server with httptest's self-signed certificate, which names 127.0.0.1 and not localhost.
// It returns the server's URL and the certificate's file.
func serveTLS(t *testing.T) (*url.URL, string) {
	postgrestest.Require(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	web := httptest.NewTLSServer(nil)
	web.Close() // only its certificate is needed
	key, err := x509.MarshalPKCS8PrivateKey(web.TLS.Certificates[0].PrivateKey)
	check(err)
	address := testutil.ReservePort(t)

	server, err := postgrestest.Options{Port: address.Port}.Launch(t.Context())
	check(err)
	t.Cleanup(func() { check(server.Close()) })
	for name, content := range map[string][]byte{
		"server.crt":           pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}),
		"server.key":           pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"postgresql.auto.conf": []byte("ssl = on\n"),
	} {
		check(server.WriteFile(filepath.Join(server.Data(), name), string(content)))
	}
	check(server.Stop())
	check(server.Start(t.Context()))

	u, err := url.Parse(server.URL())
	check(err)
	u.Host = address.String()
	return u, filepath.Join(server.Data(), "server.crt")
}
