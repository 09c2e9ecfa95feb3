package rest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

// nginxConfig has a plain proxy_pass. HTTP/1.0 towards the node is the default of nginx 1.22.
const nginxConfig = `
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
	access_log off;
	client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
	server {
		listen unix:%s;
		location / { proxy_pass %s; proxy_http_version 1.0; }
	}
}`

// behindNginx starts nginx, and sends the test's further requests to this API through it.
func (a *api) behindNginx() {
	t := a.t
	found, _ := exec.LookPath("nginx")
	program, err := exec.LookPath(cmp.Or(found, "/usr/sbin/nginx"))
	if err != nil && os.Getenv("MSGPATH_REQUIRE_NGINX") == "1" {
		t.Fatalf("nginx is required: %v", err)
	} else if err != nil {
		t.Skipf("NOT CHECKED THROUGH NGINX: %v", err)
	}
	dir := testutil.SocketDir(t, "socket")
	socket := filepath.Join(dir, "socket")
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, nginxConfig, socket, a.web.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	nginx := exec.CommandContext(t.Context(), program, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	nginx.Stderr = t.Output()
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nginx.Wait() }) // the end of the test kills it
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	eventually(t, func() bool {
		conn, err := dial(t.Context(), "", "")
		return err == nil && conn.Close() == nil
	})
	a.web.Client().Transport = &http.Transport{DialContext: dial}
}

func TestStreamThroughNginx(t *testing.T) {
	t.Parallel()
	a := start(t, wakuNode(), Options{})
	a.behindNginx()
	stream := a.openStream("")
	if server := a.do("POST", relayPath(shard0), hello).is(200, "OK").header.Get("Server"); server == "" {
		t.Error("nginx has not answered")
	}
	stream.next().has(200, helloHash)
}
