package pgserver

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/internal/process/procgroup"
	"github.com/msgpath/msgpath/internal/process/socketdir"
)

// Options say how a server runs. The zero value holds the defaults.
type Options struct {
	Sync   bool   // whether the server fsyncs
	Folder string // the parent of the server's own folder; "": the directory for temporary files
	CPUs   int    // processors that the server may use, on Linux; 0: all
	Port   int    // TCP port on 127.0.0.1 that the server listens on, in addition to its socket; 0: none

	// Template is a folder that caches the output of initdb. The first server creates it, and later servers copy it,
	// which is much faster than initdb. All servers with one template have the same password. "": no template.
	Template string
}

// role is the PostgreSQL role that owns the databases.
const role = "msgpath"

// passwordFile is the file in a server's folder that holds the role's password.
const passwordFile = "password"

// longestSocketName is the name of the Unix socket of a server with the highest port number.
const longestSocketName = ".s.PGSQL.65535"

// startStopTimeout limits the wait for a server to accept connections or to exit.
const startStopTimeout = time.Minute

// Server is one PostgreSQL server. Only URL, Create, Dir, Command and WriteFile are safe for concurrent use.
type Server struct {
	options   Options
	binDir    string   // holds PostgreSQL's programs
	dir       string   // the server's own folder, with its data and its log
	socketDir string   // holds the Unix socket; inside dir, unless that path is too long
	owner     *account // the user that the server runs as; nil: the user of this process
	password  string

	process *os.Process
	exited  chan struct{} // closed when the server's main process and all its children have exited
}

// Launch starts a new server in a new folder and returns when the server accepts connections.
func (o Options) Launch(ctx context.Context) (*Server, error) {
	s, err := o.prepare(ctx)
	if err == nil {
		err = s.Start(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("pgserver: launch: %w", err), s.Close())
	}
	return s, nil
}

// prepare creates a server's folders and data directory, but does not start it. The caller must close the returned
// server even after an error.
func (o Options) prepare(ctx context.Context) (*Server, error) {
	s := &Server{options: o, password: rand.Text()}
	var err error
	if s.binDir, err = Find(); err != nil {
		return s, err
	}
	if s.owner, err = serverAccount(); err != nil {
		return s, err
	}
	if s.dir, err = os.MkdirTemp(o.Folder, "msgpath-postgres-"); err != nil {
		return s, err
	}
	if s.socketDir, err = socketdir.Make(s.dir, longestSocketName); err != nil {
		return s, err
	}
	if err := errors.Join(s.chown(s.socketDir), s.chown(s.dir)); err != nil {
		return s, err
	}
	if o.Template == "" {
		return s, s.initdb(ctx)
	}
	if found, err := s.copyFromTemplate(); found || err != nil {
		return s, err
	}
	if err := s.initdb(ctx); err != nil {
		return s, err
	}
	return s, s.saveTemplate()
}

func (s *Server) initdb(ctx context.Context) error {
	passwordPath := filepath.Join(s.dir, passwordFile)
	if err := s.WriteFile(passwordPath, s.password); err != nil {
		return err
	}
	cmd := s.postgresCommand(ctx, "initdb", "--pgdata="+s.Data(), "--username="+role, "--pwfile="+passwordPath,
		"--auth=scram-sha-256", "--encoding=UTF8", "--locale=C", "--no-sync")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w\n%s", err, out)
	}
	return nil
}

// Dir returns the server's folder, which has its data and its log.
func (s *Server) Dir() string { return s.dir }

// Data returns PostgreSQL's data directory.
func (s *Server) Data() string { return filepath.Join(s.dir, "data") }

func (s *Server) logPath() string { return filepath.Join(s.dir, "log") }

// postgresCommand is like Command, for one of PostgreSQL's own programs.
func (s *Server) postgresCommand(ctx context.Context, name string, args ...string) *exec.Cmd {
	return s.Command(ctx, filepath.Join(s.binDir, name), args...)
}

// Command returns a command that runs the program at path as the server's user, in the server's folder.
func (s *Server) Command(ctx context.Context, path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir = s.dir
	cmd.Env = []string{"LC_ALL=C", "PATH=" + os.Getenv("PATH"), "TZ=UTC"}
	cmd.SysProcAttr = sysProcAttr(s.owner)
	// Ctrl-C must reach only this process, which then stops the server.
	procgroup.Isolate(cmd)
	cmd.Cancel = func() error { return procgroup.Signal(cmd.Process, syscall.SIGKILL) } // also kills cmd's children
	return cmd
}

// Start starts the server again after Stop or End, and returns when it accepts connections.
func (s *Server) Start(ctx context.Context) error {
	log, err := os.OpenFile(s.logPath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	fsync := "off"
	if s.options.Sync {
		fsync = "on"
	}
	args := []string{
		"-D", s.Data(), "-k", s.socketDir,
		"-c", "listen_addresses=", "-c", "fsync=" + fsync, "-c", "max_connections=100",
	}
	if s.options.Port != 0 {
		args = append(args, "-h", "127.0.0.1", "-p", strconv.Itoa(s.options.Port))
	}
	cmd := s.postgresCommand(context.WithoutCancel(ctx), "postgres", args...)
	cmd.Stdout, cmd.Stderr = log, log
	// All of the server's processes inherit pipeWriter, so pipeReader reaches EOF when the last of them has exited.
	pipeReader, pipeWriter, err := os.Pipe()
	if err != nil {
		return err
	}
	cmd.ExtraFiles = []*os.File{pipeWriter}
	err = cmd.Start()
	_ = pipeWriter.Close() // nothing was written
	if err != nil {
		return errors.Join(err, pipeReader.Close())
	}
	exited := make(chan struct{})
	s.process = cmd.Process
	s.exited = exited
	go func() {
		_ = cmd.Wait() // the log says how it ended
		_, _ = io.Copy(io.Discard, pipeReader)
		_ = pipeReader.Close()
		close(exited)
	}()
	if s.options.CPUs > 0 { // the server's later child processes inherit the limit
		if err := limitCPUs(s.process.Pid, s.options.CPUs); err != nil {
			return fmt.Errorf("keep server on %d processors: %w", s.options.CPUs, err)
		}
	}

	// Poll until a connection succeeds, because not every PostgreSQL version reports when it is ready.
	ctx, cancel := context.WithTimeout(ctx, startStopTimeout)
	defer cancel()
	poll := time.NewTicker(10 * time.Millisecond)
	defer poll.Stop()
	for {
		conn, err := pgx.Connect(ctx, s.URL())
		if err == nil {
			err = conn.Close(ctx)
		}
		if err == nil {
			return nil
		}
		select {
		case <-poll.C:
		case <-s.exited:
			return fmt.Errorf("server ended:\n%s", s.logTail())
		case <-ctx.Done():
			return fmt.Errorf("wait for server: %w: %w\n%s", ctx.Err(), err, s.logTail())
		}
	}
}

// logTail returns the end of the server's log.
func (s *Server) logTail() []byte {
	text, _ := os.ReadFile(s.logPath())
	return bytes.TrimSpace(text[max(0, len(text)-2000):])
}

// URL returns the URL of the default database "postgres". The URL includes the password.
func (s *Server) URL() string { return s.url("postgres") }

func (s *Server) url(database string) string {
	u := url.URL{
		Scheme: "postgres", User: url.UserPassword(role, s.password), Path: "/" + database,
		RawQuery: url.Values{"host": {s.socketDir}}.Encode(),
	}
	if s.options.Port != 0 {
		u.RawQuery += "&port=" + strconv.Itoa(s.options.Port)
	}
	return u.String()
}

// Create makes an empty database and returns its URL.
func (s *Server) Create(ctx context.Context) (string, error) {
	conn, err := pgx.Connect(ctx, s.URL())
	if err != nil {
		return "", fmt.Errorf("pgserver: create database: %w", err)
	}
	name := "test_" + rand.Text()
	create := "CREATE DATABASE " + pgx.Identifier{name}.Sanitize()
	var major int
	if _, err := fmt.Sscanf(conn.PgConn().ParameterStatus("server_version"), "%d", &major); err == nil && major >= 15 {
		// FILE_COPY is what versions before 15 do. It is cheaper than writing every page to the write-ahead log.
		create += " STRATEGY FILE_COPY"
	}
	_, err = conn.Exec(ctx, create)
	if err = errors.Join(err, conn.Close(ctx)); err != nil {
		return "", fmt.Errorf("pgserver: create database: %w", err)
	}
	return s.url(name), nil
}

// Stop shuts the server down cleanly. The server closes its connections and rolls back open transactions.
func (s *Server) Stop() error { return s.End(syscall.SIGINT) }

// WriteFile writes a file that only the server's user can read.
func (s *Server) WriteFile(name, text string) error {
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		return err
	}
	return s.chown(name)
}

// chown makes the server's user the owner of a file.
func (s *Server) chown(name string) error {
	if s.owner == nil {
		return nil
	}
	return os.Chown(name, int(s.owner.uid), int(s.owner.gid))
}

// End sends sig to the server's main process, and returns when all of the server's processes have exited.
func (s *Server) End(sig os.Signal) error {
	if s.exited == nil {
		return nil
	}
	if err := s.process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("pgserver: stop: %w", err)
	}
	select {
	case <-s.exited:
		s.exited = nil
		return nil
	case <-time.After(startStopTimeout):
		return fmt.Errorf("pgserver: stop: the server runs on after %v:\n%s", startStopTimeout, s.logTail())
	}
}

// Close ends the server, if it runs, and removes its folders. A second Close returns nil.
func (s *Server) Close() error {
	err := s.End(syscall.SIGQUIT)
	if s.dir != "" {
		err = errors.Join(err, os.RemoveAll(s.socketDir), os.RemoveAll(s.dir))
		s.dir = ""
	}
	return err
}
