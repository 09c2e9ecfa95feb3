package outage

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

const (
	topic        = "outage"
	contentTopic = "/outage/1/numbers/plain"

	// Multiaddr formats for each transport; %d is the port.
	tcp  = "/tcp/%d"
	quic = "/udp/%d/quic-v1"
)

var (
	nodeCount    atomic.Int32
	messageCount atomic.Uint64
	client       = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 500}}

	readyLine = regexp.MustCompile(`node is ready.* peer=(\w+)`)
	meshLine  = regexp.MustCompile(`(?m)^msgpath_mesh_peers\S* (\d+)$`)
)

// An entry is a message in the JSON of the REST API. Its payload begins with its number.
type entry struct {
	PubsubTopic string `json:"pubsubTopic"`
	Message     struct {
		ContentTopic string `json:"contentTopic"`
		Timestamp    int64  `json:"timestamp"`
		Payload      []byte `json:"payload"`
	} `json:"message"`
}

// A node is a relaynode process, and a reader of its stream of messages.
type node struct {
	t       *testing.T
	id      string
	port    int // TCP and QUIC use port, and HTTP uses port+1
	logFile string
	process *os.Process

	mu       sync.Mutex
	received map[uint64]int // how often each message number arrived
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// within polls done and reports whether it becomes true within limit.
func within(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// start runs a node. The node announces a dummy address, so a peer that redials cannot bypass the simulated link.
func start(t *testing.T, flags ...string) *node {
	t.Helper()
	dir := t.TempDir()
	n := &node{t: t, port: 20_000 + 2*int(nodeCount.Add(1)), logFile: filepath.Join(dir, "log"), received: make(map[uint64]int)}
	log, err := os.Create(n.logFile)
	must(t, err)
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), os.Getenv(relaynodeEnv), slices.Concat(flags, []string{
		"--topic=" + topic, "--identity=key", "--rest", fmt.Sprint("--http=127.0.0.1:", n.port+1), "--announce=/ip4/127.0.0.1/tcp/1",
		fmt.Sprintf("--listen=/ip4/0.0.0.0"+tcp, n.port), fmt.Sprintf("--listen=/ip4/0.0.0.0"+quic, n.port),
	})...)
	cmd.Dir, cmd.Stderr = dir, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of t.Context kills the process
	n.process = cmd.Process

	n.await("the start", func() bool { return readyLine.MatchString(n.log()) })
	n.id = readyLine.FindStringSubmatch(n.log())[1]
	n.await("the stream", n.subscribe)
	return n
}

func (n *node) log() string {
	text, err := os.ReadFile(n.logFile)
	must(n.t, err)
	return string(text)
}

func (n *node) await(what string, done func() bool) {
	n.t.Helper()
	if !within(time.Minute, done) {
		n.t.Fatalf("waited in vain for %s; log:\n%s", what, n.log())
	}
}

func (n *node) url(path string) string { return fmt.Sprint("http://127.0.0.1:", n.port+1, path) }

// peerFlag returns the flag with which a node dials this one over loopback.
func (n *node) peerFlag() string {
	return fmt.Sprintf("--peer=/ip4/127.0.0.1"+tcp+"/p2p/%s", n.port, n.id)
}

// subscribe opens the node's message stream and counts arrivals in n.received. It reports whether the stream opened.
func (n *node) subscribe() bool {
	stream, err := client.Get(n.url("/msgpath/v1/messages?pubsubTopic=" + topic))
	must(n.t, err)
	if stream.StatusCode != http.StatusOK {
		stream.Body.Close()
		return false
	}
	go func() {
		defer stream.Body.Close()
		for lines := bufio.NewScanner(stream.Body); lines.Scan(); {
			var e entry
			if json.Unmarshal(lines.Bytes(), &e) == nil && len(e.Message.Payload) > 0 {
				n.mu.Lock()
				n.received[binary.BigEndian.Uint64(e.Message.Payload)]++
				n.mu.Unlock()
			}
		}
	}()
	return true
}

func (n *node) get(path string) []byte {
	answer, err := client.Get(n.url(path))
	must(n.t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	must(n.t, err)
	return body
}

func (n *node) meshPeers() int {
	match := meshLine.FindSubmatch(n.get("/metrics"))
	if match == nil {
		n.t.Fatal("the metrics lack the size of the mesh")
	}
	peers, err := strconv.Atoi(string(match[1]))
	must(n.t, err)
	return peers
}

func (n *node) awaitMesh(peers int) {
	n.t.Helper()
	n.await("the mesh", func() bool { return n.meshPeers() >= peers })
}

// suspend stops the processes of nodes for a time.
func suspend(d time.Duration, nodes ...*node) {
	signal := func(s syscall.Signal) {
		for _, n := range nodes {
			if err := n.process.Signal(s); err != nil {
				n.t.Error(err)
			}
		}
	}
	signal(syscall.SIGSTOP)
	time.Sleep(d)
	signal(syscall.SIGCONT)
}

// publish publishes a message with the current timestamp, and reports whether the node accepted it.
func (n *node) publish(number uint64, size int) bool {
	e := entry{PubsubTopic: topic}
	e.Message.ContentTopic = contentTopic
	e.Message.Timestamp = time.Now().UnixNano()
	e.Message.Payload = make([]byte, size)
	binary.BigEndian.PutUint64(e.Message.Payload, number)
	body, _ := json.Marshal(e) // marshaling an entry cannot fail
	answer, err := client.Post(n.url("/msgpath/v1/messages"), "application/json", bytes.NewReader(body))
	if err != nil {
		n.t.Error(err)
		return false
	}
	defer answer.Body.Close()
	_, _ = io.Copy(io.Discard, answer.Body) // so that the connection is reused
	return answer.StatusCode == http.StatusOK
}

// offer starts one publish request per interval, concurrently, and returns the numbers of the accepted messages.
func (n *node) offer(messages, size int, interval time.Duration) (accepted []uint64) {
	var requests sync.WaitGroup
	var mu sync.Mutex
	began := time.Now()
	for i := range messages {
		time.Sleep(time.Until(began.Add(time.Duration(i) * interval)))
		requests.Go(func() {
			if number := messageCount.Add(1); n.publish(number, size) {
				mu.Lock()
				defer mu.Unlock()
				accepted = append(accepted, number)
			}
		})
	}
	requests.Wait()
	return accepted
}

// countReceivedOnce returns how many of the messages the node has received exactly once.
func (n *node) countReceivedOnce(numbers []uint64) (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, number := range numbers {
		if n.received[number] == 1 {
			count++
		}
	}
	return count
}

// requireReceived requires that the node receives each of the messages once.
func (n *node) requireReceived(name string, numbers []uint64) {
	n.t.Helper()
	if !within(20*time.Second, func() bool { return n.countReceivedOnce(numbers) == len(numbers) }) {
		n.t.Errorf("%s: %d of %d accepted messages arrived once; log:\n%s",
			name, n.countReceivedOnce(numbers), len(numbers), n.log())
	}
}
