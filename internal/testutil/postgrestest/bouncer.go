package postgrestest

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/process/pgserver"
)

// findBouncer returns the path of the program pgbouncer.
func findBouncer() (string, error) {
	for _, name := range []string{"pgbouncer", "/usr/sbin/pgbouncer"} {
		if program, err := exec.LookPath(name); err == nil {
			return program, nil
		}
	}
	return "", errors.New("PgBouncer is not installed: no pgbouncer in PATH or /usr/sbin")
}

// A bouncer is a running PgBouncer that pools connections, in transaction mode, to all databases of one server.
type bouncer struct {
	address string
	kill    context.CancelFunc
	exited  chan struct{}
}

// startBouncer starts a bouncer for s and returns when it listens on address. settings are additional lines for its
// configuration file. The caller must close the bouncer before it closes s.
func startBouncer(ctx context.Context, s *pgserver.Server, address *net.TCPAddr, settings []string) (*bouncer, error) {
	program, err := findBouncer()
	if err != nil {
		return nil, err
	}
	configPath, err := configureBouncer(s, address.Port, settings)
	if err != nil {
		return nil, err
	}

	processCtx, kill := context.WithCancel(context.WithoutCancel(ctx))
	b := &bouncer{address: address.String(), kill: kill, exited: make(chan struct{})}
	cmd := s.Command(processCtx, program, configPath)
	stderr, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		kill()
		return nil, err
	}
	var log strings.Builder // PgBouncer's output until it has started
	up := make(chan struct{})
	go func() {
		defer close(b.exited)
		lines := bufio.NewScanner(stderr)
		for lines.Scan() {
			fmt.Fprintln(&log, lines.Text())
			if strings.Contains(lines.Text(), "process up") {
				close(up)
				break
			}
		}
		for lines.Scan() { // keeps reading, because PgBouncer would block on a full pipe
		}
		_ = cmd.Wait() // PgBouncer was killed, or its log says why it exited
	}()

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	select {
	case <-up:
		return b, nil
	case <-b.exited:
		err = errors.New("it ended")
	case <-ctx.Done():
		err = ctx.Err()
	}
	b.Close()
	return nil, fmt.Errorf("%w:\n%s", err, &log)
}

// configureBouncer writes a bouncer's files into the server's folder, and returns the path of the configuration file.
func configureBouncer(s *pgserver.Server, port int, settings []string) (string, error) {
	serverURL, err := url.Parse(s.URL())
	if err != nil {
		return "", errors.Unwrap(err) // the *url.Error would show the password
	}
	password, _ := serverURL.User.Password()
	configPath := filepath.Join(s.Dir(), fmt.Sprintf("pgbouncer-%d.ini", port))
	usersPath := filepath.Join(s.Dir(), fmt.Sprintf("pgbouncer-%d.users", port))
	for name, text := range map[string]string{
		usersPath: fmt.Sprintf("%q %q\n", serverURL.User.Username(), password),
		configPath: fmt.Sprintf(`[databases]
* = host=%s port=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = scram-sha-256
auth_file = %s
pool_mode = transaction
%s
`, serverURL.Query().Get("host"), cmp.Or(serverURL.Query().Get("port"), "5432"),
			port, usersPath, strings.Join(settings, "\n")),
	} {
		if err := s.WriteFile(name, text); err != nil {
			return "", err
		}
	}
	return configPath, nil
}

// URL converts directURL, the URL of a database on the server, to a URL that reaches the same database through b.
func (b *bouncer) URL(directURL string) (string, error) {
	u, err := url.Parse(directURL)
	if err != nil {
		return "", errors.Unwrap(err) // the *url.Error would show the password
	}
	u.Host = b.address
	u.RawQuery = "sslmode=disable"
	return u.String(), nil
}

// Close ends b and all its connections.
func (b *bouncer) Close() {
	b.kill()
	<-b.exited
}
