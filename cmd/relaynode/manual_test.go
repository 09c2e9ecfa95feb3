package main

import (
	"bufio"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

var (
	manualBlock = regexp.MustCompile("(?ms)^```(.*?)\n(.*?)^```$")
	manualPort  = regexp.MustCompile(`(127\.0\.0\.1(?::|/tcp/))\d+`)
	printedHTTP = regexp.MustCompile(`(?:"serving http" address=|REST +http://)(\S+)`)
	printedPeer = regexp.MustCompile(`addresses=\[([^ \]]+)`)
)

func TestReadmeNodes(t *testing.T) {
	followManual(t, "README.md", "Use the relay")
}

func TestNodeTutorial(t *testing.T) {
	followManual(t, "docs/node.md", "Two nodes")
}

// followManual runs the code blocks below heading in the document name. Blocks marked "sh node" start nodes that keep
// running, on free ports. The page's ports 8645 and 8646 stand for the first and second REST API of these nodes.
// Other commands must print the block that follows them, and are repeated until they do, since
// the nodes connect and store in the background.
func followManual(t *testing.T, name, heading string) {
	t.Parallel()
	page, err := os.ReadFile("../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	m := manualReader{T: t, dir: t.TempDir()}
	blocks, checked := manualBlock.FindAllStringSubmatch(text, -1), false
	for i, block := range blocks {
		switch block[1] {
		case "sh node":
			m.start(block[2])
		case "sh":
			want := ""
			if i+1 < len(blocks) && blocks[i+1][1] == "" {
				want, checked = blocks[i+1][2], true
			}
			m.await(block[2], want)
		}
	}
	if !checked {
		t.Errorf("%s shows no output under %q", name, heading)
	}
}

type manualReader struct {
	*testing.T
	dir, peer string // peer is the value of $PEER
	restAddrs []string
}

// start runs a node, or relaynode dev, and returns when it is ready.
func (m *manualReader) start(command string) {
	command = manualPort.ReplaceAllString(strings.Replace(command, "relaynode dev", "relaynode dev --free-ports", 1), "${1}0")
	node := exec.CommandContext(m.Context(), "sh", "-c", "exec "+command)
	node.Dir, node.Env = m.dir, append(os.Environ(), "PEER="+m.peer)
	out, err := node.StdoutPipe()
	node.Stderr = node.Stdout
	if err == nil {
		err = node.Start()
	}
	if err != nil {
		m.Fatal(err)
	}
	m.Cleanup(func() { _ = node.Wait() }) // the end of the test kills it
	var printed strings.Builder
	for lines := bufio.NewScanner(out); lines.Scan(); {
		line := lines.Text()
		printed.WriteString(line + "\n")
		if found := printedHTTP.FindStringSubmatch(line); found != nil {
			m.restAddrs = append(m.restAddrs, found[1])
		}
		if found := printedPeer.FindStringSubmatch(line); found != nil {
			m.peer = found[1]
		}
		if strings.Contains(line, "node is ready") || line == "Stop with Ctrl-C." {
			return
		}
	}
	m.Fatalf("%s ended:\n%s", command, &printed)
}

// await repeats each command until it succeeds, and the last until it prints want.
func (m *manualReader) await(commands, want string) {
	if len(m.restAddrs) != 2 {
		m.Fatalf("REST APIs at %q, want two", m.restAddrs)
	}
	lines := strings.Split(strings.TrimSpace(strings.NewReplacer("127.0.0.1:8645", m.restAddrs[0], "127.0.0.1:8646", m.restAddrs[1]).Replace(commands)), "\n")
	retry, deadline := time.Tick(100*time.Millisecond), time.After(time.Minute)
	for len(lines) > 0 {
		command := exec.CommandContext(m.Context(), "sh", "-c", lines[0])
		command.Dir, command.Env = m.dir, append(os.Environ(), "RELAYNODE_HTTP="+m.restAddrs[0])
		out, err := command.CombinedOutput()
		if err == nil && (len(lines) > 1 || strings.Contains(string(out), want)) {
			lines = lines[1:]
			continue
		}
		select {
		case <-retry:
		case <-deadline:
			m.Fatalf("%s: %v, want %q:\n%s", lines[0], err, want, out)
		}
	}
}
