package main

import (
	"bufio"
	"context"
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/internal/testutil"
)

// TestMain runs the program itself in the processes that the tests start.
func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "-nats") {
		main()
		return
	}
	os.Exit(m.Run())
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start starts a server in dir, and returns the address that follows marker in its log.
func start(t *testing.T, dir, marker, program string, args ...string) (*exec.Cmd, string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	log, err := cmd.StderrPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // t.Context kills the process
	var seen strings.Builder
	for lines := bufio.NewScanner(log); lines.Scan(); fmt.Fprintln(&seen, lines.Text()) {
		if _, address, found := strings.Cut(lines.Text(), marker); found {
			go io.Copy(io.Discard, log)
			return cmd, address
		}
	}
	t.Fatalf("%s has ended:\n%s", program, &seen)
	return nil, ""
}

func readManual(t *testing.T) string {
	page, err := os.ReadFile("../../docs/delivery.md")
	check(t, err)
	return string(page)
}

// A system is the example program, its database and its broker.
type system struct {
	*testing.T
	dir                     string
	brokerPort              int
	brokerAddr, programAddr string
	broker, program         *exec.Cmd
	db                      *sql.DB
	conn                    *nats.Conn
}

func newSystem(t *testing.T) *system {
	s := &system{T: t, dir: t.TempDir(), brokerPort: testutil.ReservePort(t).Port}
	s.startBroker()
	s.startProgram()
	var err error
	s.db, err = sqlite.Open(filepath.Join(s.dir, "billing.db"))
	check(t, err)
	t.Cleanup(func() { _ = s.db.Close() })
	return s
}

// startBroker starts nats-server with the arguments shown in docs/delivery.md, and connects to it.
func (s *system) startBroker() {
	server, err := exec.LookPath("nats-server")
	if err != nil {
		server, err = exec.LookPath("/usr/sbin/nats-server") // Debian installs it here
	}
	if err != nil && os.Getenv("MSGPATH_REQUIRE_NATS") == "" {
		s.Skip("SKIPPED: install nats-server to run this test")
	}
	check(s.T, err)
	args := strings.Fields(regexp.MustCompile(`(?m)^nats-server ([^&\n]*)`).FindStringSubmatch(readManual(s.T))[1])
	s.broker, s.brokerAddr = start(s.T, s.dir, "Listening for client connections on ", server, append(args, "-p", strconv.Itoa(s.brokerPort))...)
	s.conn, err = nats.Connect(s.brokerAddr, nats.NoReconnect())
	check(s.T, err)
	s.Cleanup(s.conn.Close)
}

// stopProgram sends SIGTERM, and requires a clean exit well before delivery.DefaultTimeout.
func (s *system) stopProgram() {
	s.Helper()
	program := s.program
	check(s.T, program.Process.Signal(syscall.SIGTERM))
	defer time.AfterFunc(delivery.DefaultTimeout/3, func() { _ = program.Process.Kill() }).Stop()
	if err := program.Wait(); err != nil {
		s.Fatalf("the program has not stopped promptly: %v", err)
	}
}

func (s *system) startProgram() {
	program, err := os.Executable()
	check(s.T, err)
	s.program, s.programAddr = start(s.T, s.dir, "listening on ",
		program, "-nats", s.brokerAddr, "-listen", "127.0.0.1:0")
}

func (s *system) request(method, path, key, body string) (string, error) {
	r, err := http.NewRequestWithContext(s.Context(), method, "http://"+s.programAddr+path, strings.NewReader(body))
	check(s.T, err)
	r.Header.Set("Idempotency-Key", key)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(text)), err
}

func (s *system) queryInt(query string) (n int) {
	check(s.T, s.db.QueryRow(query).Scan(&n))
	return n
}

func (s *system) postOrder(n int) {
	s.Helper()
	if got, err := s.request("POST", "/orders", fmt.Sprint(n), fmt.Sprintf(`{"number": %d}`, n)); got != "200 accepted\n" {
		s.Fatalf("order %d: got %q, %v", n, got, err)
	}
}

// await waits until a query returns true.
func (s *system) await(query string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	for tick := time.Tick(10 * time.Millisecond); s.queryInt(query) == 0; <-tick {
		if ctx.Err() != nil {
			s.Fatalf("%s is still false", query)
		}
	}
}

// announced waits until no delivery work is pending, and returns the payloads in the JetStream stream INVOICES.
func (s *system) announced() (payloads []string) {
	s.await("SELECT count(*) = 0 FROM delivery_work")
	ctx := s.Context()
	js, err := jetstream.New(s.conn)
	check(s.T, err)
	stream, err := js.Stream(ctx, "INVOICES")
	check(s.T, err)
	for i := range stream.CachedInfo().State.Msgs {
		m, err := stream.GetMsg(ctx, i+1)
		check(s.T, err)
		payloads = append(payloads, string(m.Data))
	}
	return payloads
}

// TestManual runs the curl command of docs/delivery.md. TestDocumentShowsThisCode in examples/orders checks its Go code.
func TestManual(t *testing.T) {
	s := newSystem(t)
	curl := strings.ReplaceAll(regexp.MustCompile(`(?m)^curl .*`).FindString(readManual(t)),
		"127.0.0.1:8080", s.programAddr)
	for _, want := range []string{"accepted\n", "duplicate\n"} {
		if got, err := exec.Command("sh", "-c", curl).Output(); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v, want %q", curl, got, err, want)
		}
	}
	for key, want := range map[string]string{"order-1": "409", "": "400"} {
		if got, err := s.request("POST", "/orders", key, "{}"); !strings.HasPrefix(got, want) {
			t.Errorf("another order with the key %q: got %q, %v, want %s", key, got, err, want)
		}
	}
	if got := s.announced(); !slices.Equal(got, []string{`{"order": 1}`}) {
		t.Errorf("the stream has %q", got)
	}
	if page, err := s.request("GET", "/metrics", "", ""); !strings.Contains(page, `msgpath_delivery_work_total{outcome="published"} 1`) {
		t.Errorf("got the metrics %s, %v", page, err)
	}
	s.stopProgram()
}

// The program is killed as soon as the broker has received the last invoice of a round, whether or not the outbox has
// recorded that. In the first round, SQL triggers keep the outbox from recording any publication, so that all invoices
// of that round are published twice.
func TestKillsKeepInvoicesExactlyOnce(t *testing.T) {
	s := newSystem(t)
	published, err := s.conn.SubscribeSync("invoices") // also sees the duplicates that JetStream drops
	check(t, err)
	check(t, s.conn.Flush())
	var want []string
	seen, repeated := make(map[string]bool), 0
	next := func() {
		m, err := published.NextMsg(time.Minute)
		check(t, err)
		if seen[string(m.Data)] {
			repeated++
		}
		seen[string(m.Data)] = true
	}
	const ifOutgoing = ".queue IN (SELECT id FROM delivery_queues WHERE outgoing) BEGIN SELECT RAISE(IGNORE); END;"
	_, err = s.db.Exec("CREATE TRIGGER keep BEFORE DELETE ON delivery_work WHEN OLD" + ifOutgoing +
		"CREATE TRIGGER forget BEFORE INSERT ON delivery_completed WHEN NEW" + ifOutgoing)
	check(t, err)
	for range 5 {
		first := len(want)
		post := func(answer string) {
			for n := first; n < first+20; n++ {
				if got, err := s.request("POST", "/orders", fmt.Sprint(n), fmt.Sprintf(`{"number": %d}`, n)); got != answer {
					t.Fatalf("order %d: got %q, %v, want %q", n, got, err, answer)
				}
			}
		}
		for n := range 20 {
			want = append(want, fmt.Sprintf(`{"order": %d}`, first+n))
		}
		post("200 accepted\n")
		for len(seen) < 20 || !seen[want[len(want)-1]] {
			next()
		}
		check(t, s.program.Process.Kill())
		_ = s.program.Wait()
		// The UPDATE ends the killed program's leases, which would otherwise last a minute.
		_, err := s.db.Exec("DROP TRIGGER IF EXISTS keep; DROP TRIGGER IF EXISTS forget; UPDATE delivery_work SET available_at = 0")
		check(t, err)
		s.startProgram()
		post("200 duplicate\n")
	}
	for repeated < 20 {
		next()
	}
	if got := s.announced(); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("the stream has %d invoices, want each of %d once: %q", len(got), len(want), got)
	}
	if all, distinct := s.queryInt("SELECT count(*) FROM invoices"), s.queryInt("SELECT count(DISTINCT number) FROM invoices"); all != len(want) || distinct != all {
		t.Errorf("%d orders have %d invoices, of which %d differ", len(want), all, distinct)
	}
	t.Logf("%d orders, %d publications repeated", len(want), repeated)
}
