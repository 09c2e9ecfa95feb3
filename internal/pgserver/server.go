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

	"github.com/msgpath/msgpath/internal/procgroup"
	"github.com/msgpath/msgpath/internal/socketdir"
)

// Options say how a server runs. The zero value holds the defaults.
type Options struct {
	Sync   bool   // whether the server fsyncs
	Folder string // where the server's own folder is made; "": the directory for temporary files
	CPUs   int    // processors that the server may use, on Linux; 0: all
	Port   int    // of 127.0.0.1, on which the server listens beside its socket; 0: none

	// Template is a folder that the first server creates, and that later ones copy in a fraction of the time that
	// initdb takes. They share its password. "": none.
	Template string
}

// role owns the databases.
const role = "msgpath"

// passwordFile in a server's folder has the password of role.
const passwordFile = "password"

// longestSocket is the name of the socket of a server with the highest port.
const longestSocket = ".s.PGSQL.65535"

// startTimeout bounds the wait for a server to answer or to end.
const startTimeout = time.Minute

// Server is one PostgreSQL server. Only URL, Create, Dir, Command and WriteFile are safe for concurrent use.
type Server struct {
	options  Options
	binaries string   // folder
	dir      string   // data, log
	sockets  string   // folder of the socket; inside dir, unless that path is too long
	owner    *account // user of the server; nil: that of this process
	password string

	process *os.Process
	ended   chan struct{} // closed when the process and all that it has started have ended
}

// Launch starts a new server in a new folder and returns when it answers.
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

// prepare returns a server that has never run. After an error the caller closes it too.
func (o Options) prepare(ctx context.Context) (*Server, error) {
	s := &Server{options: o, password: rand.Text()}
	var err error
	if s.binaries, err = Find(); err != nil {
		return s, err
	}
	if s.owner, err = owner(); err != nil {
		return s, err
	}
	if s.dir, err = os.MkdirTemp(o.Folder, "msgpath-postgres-"); err != nil {
		return s, err
	}
	if s.sockets, err = socketdir.Make(s.dir, longestSocket); err != nil {
		return s, err
	}
	if err := errors.Join(s.chown(s.sockets), s.chown(s.dir)); err != nil {
		return s, err
	}
	if o.Template == "" {
		return s, s.initialise(ctx)
	}
	if found, err := s.fromTemplate(); found || err != nil {
		return s, err
	}
	if err := s.initialise(ctx); err != nil {
		return s, err
	}
	return s, s.keepTemplate()
}

func (s *Server) initialise(ctx context.Context) error {
	secret := filepath.Join(s.dir, passwordFile)
	if err := s.WriteFile(secret, s.password); err != nil {
		return err
	}
	initdb := s.command(ctx, "initdb", "--pgdata="+s.Data(), "--username="+role, "--pwfile="+secret,
		"--auth=scram-sha-256", "--encoding=UTF8", "--locale=C", "--no-sync")
	if out, err := initdb.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w\n%s", err, out)
	}
	return nil
}

// Dir returns the server's folder, which has its data and its log.
func (s *Server) Dir() string { return s.dir }

// Data returns PostgreSQL's data directory.
func (s *Server) Data() string { return filepath.Join(s.dir, "data") }

func (s *Server) log() string { return filepath.Join(s.dir, "log") }

// command returns one of PostgreSQL's programs, to run as the server's user.
func (s *Server) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return s.Command(ctx, filepath.Join(s.binaries, name), args...)
}

// Command returns a program to run as the server's user, in its folder.
func (s *Server) Command(ctx context.Context, path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir = s.dir
	cmd.Env = []string{"LC_ALL=C", "PATH=" + os.Getenv("PATH"), "TZ=UTC"}
	cmd.SysProcAttr = attributes(s.owner)
	procgroup.Isolate(cmd)                                                              // Ctrl-C reaches this process alone, which then stops the server
	cmd.Cancel = func() error { return procgroup.Signal(cmd.Process, syscall.SIGKILL) } // and what it has started
	return cmd
}

// Start starts the server again after Stop or End, and returns when it answers.
func (s *Server) Start(ctx context.Context) error {
	log, err := os.OpenFile(s.log(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	sync := "off"
	if s.options.Sync {
		sync = "on"
	}
	args := []string{"-D", s.Data(), "-k", s.sockets, "-c", "listen_addresses=", "-c", "fsync=" + sync, "-c", "max_connections=100"}
	if s.options.Port != 0 {
		args = append(args, "-h", "127.0.0.1", "-p", strconv.Itoa(s.options.Port))
	}
	process := s.command(context.WithoutCancel(ctx), "postgres", args...)
	process.Stdout, process.Stderr = log, log
	alive, inherited, err := os.Pipe() // which all of the server's processes keep open
	if err != nil {
		return err
	}
	process.ExtraFiles = []*os.File{inherited}
	err = process.Start()
	_ = inherited.Close() // nothing was written
	if err != nil {
		return errors.Join(err, alive.Close())
	}
	ended := make(chan struct{})
	s.process, s.ended = process.Process, ended
	go func() {
		_ = process.Wait() // the log says how it ended
		_, _ = io.Copy(io.Discard, alive)
		_ = alive.Close()
		close(ended)
	}()
	if s.options.CPUs > 0 { // what it starts later inherits this
		if err := limitCPUs(s.process.Pid, s.options.CPUs); err != nil {
			return fmt.Errorf("keep server on %d processors: %w", s.options.CPUs, err)
		}
	}

	// Ask until it answers: not every version reports when it is ready.
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	ask := time.NewTicker(10 * time.Millisecond)
	defer ask.Stop()
	for {
		conn, err := pgx.Connect(ctx, s.URL())
		if err == nil {
			err = conn.Close(ctx)
		}
		if err == nil {
			return nil
		}
		select {
		case <-ask.C:
		case <-s.ended:
			return fmt.Errorf("server ended:\n%s", s.tail())
		case <-ctx.Done():
			return fmt.Errorf("wait for server: %w: %w\n%s", ctx.Err(), err, s.tail())
		}
	}
}

// tail returns the end of the server's log.
func (s *Server) tail() []byte {
	text, _ := os.ReadFile(s.log())
	return bytes.TrimSpace(text[max(0, len(text)-2000):])
}

// URL returns the URL of the server's first database, with the password.
func (s *Server) URL() string { return s.url("postgres") }

func (s *Server) url(database string) string {
	u := url.URL{
		Scheme: "postgres", User: url.UserPassword(role, s.password), Path: "/" + database,
		RawQuery: url.Values{"host": {s.sockets}}.Encode(),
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
		create += " STRATEGY FILE_COPY" // as before that version: cheaper than writing every page to the log
	}
	_, err = conn.Exec(ctx, create)
	if err = errors.Join(err, conn.Close(ctx)); err != nil {
		return "", fmt.Errorf("pgserver: create database: %w", err)
	}
	return s.url(name), nil
}

// Stop ends the server in order: it closes connections and rolls back open transactions.
func (s *Server) Stop() error { return s.End(syscall.SIGINT) }

// WriteFile writes a file that only the server's user can read.
func (s *Server) WriteFile(name, text string) error {
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		return err
	}
	return s.chown(name)
}

// chown gives a file to the server's user.
func (s *Server) chown(name string) error {
	if s.owner == nil {
		return nil
	}
	return os.Chown(name, int(s.owner.uid), int(s.owner.gid))
}

// End sends the server's first process a signal, and returns when all its processes have ended.
func (s *Server) End(how os.Signal) error {
	if s.ended == nil {
		return nil
	}
	if err := s.process.Signal(how); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("pgserver: stop: %w", err)
	}
	select {
	case <-s.ended:
		s.ended = nil
		return nil
	case <-time.After(startTimeout):
		return fmt.Errorf("pgserver: stop: the server runs on after %v:\n%s", startTimeout, s.tail())
	}
}

// Close ends the server, if it runs, and removes its folders. A second Close returns nil.
func (s *Server) Close() error {
	err := s.End(syscall.SIGQUIT)
	if s.dir != "" {
		err = errors.Join(err, os.RemoveAll(s.sockets), os.RemoveAll(s.dir))
		s.dir = ""
	}
	return err
}
