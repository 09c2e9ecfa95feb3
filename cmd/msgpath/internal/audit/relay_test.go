package audit

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

// A relayEdit replaces a text that occurs once in a file of the checkout.
type relayEdit struct {
	file, old, new string
	imports        []string // that the file lacks
}

// relayEdits has one wrong edit of each kind, marked as for expectFindings, and some right ones.
var relayEdits = []relayEdit{
	{
		file: "relay/gossip.go", old: "id := GossipID(topic, data)",
		new: "GossipID(topic, data) // want but relay.gossipID counts\nid := GossipID(topic, data)",
	},
	{
		file: "node/stored.go", old: "counters.Hash(env.Counts(), siteCollision, len(stored.Message.GetPayload()))", new: "",
	},
	{
		file: "node/stored.go", old: "fingerprint := message.Blake3.Sum(env.Topic(), m)",
		new: "fingerprint := message.Blake3.Sum(env.Topic(), m) // want on the route collision, but node.(*Node).isNewCollision counts",
	},
	{
		file: "delivery/identity.go", old: "counters.Hash(d.options.Counts, site, len(m.Payload))",
		new: "counters.Hash(counters.Set{}, site, len(m.Payload)) // want a counters.Set of no node",
	},
	{
		file: "relay/validate.go", old: "m, err := env.Message(siteValidator)",
		imports: []string{"bytes", "crypto/ed25519", "hash/crc32", "slices", "sync"},
		new: `wire := slices.Clip(env.Bytes())
			var pool sync.Pool
			pool.Put(wire)
			_, _ = bytes.NewReader(wire).ReadByte()
			_ = bytes.HasPrefix(wire, []byte{10})

			pool = sync.Pool{New: func() any { return new([1 << 18]byte) }}
			buffer := pool.Get().(*[1 << 18]byte)[:len(wire)]
			copy(buffer, wire) // want with no counter
			clear(buffer) // want with no counter
			for _, c := range wire[:len(wire)/4] { // want with no counter
				_ = c
			}
			_ = crc32.ChecksumIEEE(wire) // want with no counter
			_ = ed25519.Verify(buffer[:32], wire, buffer[:64]) // want with no counter
			m, err := env.Message(siteValidator)`,
	},
}

// TestWrongEditsOfTheRelay audits a copy of the checkout with all edits at once.
func TestWrongEditsOfTheRelay(t *testing.T) {
	testutil.Slow(t)
	dir := copyCheckout(t)
	var files []string
	for _, e := range relayEdits {
		e.apply(t, dir)
		files = append(files, e.file)
	}
	node, err := NodePackages(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	report, err := Run(t.Context(), dir, node)
	if err != nil {
		t.Fatal(err)
	}
	expectFindings(t, report.Findings, dir, files...)

	lineNumbers := regexp.MustCompile(`:\d+`)
	example := lineNumbers.ReplaceAllString(manualBlock(t, ""), "")
	if !strings.Contains(lineNumbers.ReplaceAllString(fmt.Sprint(report.Findings), ""), example) {
		t.Errorf("the manual shows %q, which is none of the findings %s", example, report.Findings)
	}
}

func (e relayEdit) apply(t *testing.T, dir string) {
	name := filepath.Join(dir, e.file)
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	text := string(content)
	if n := strings.Count(text, e.old); n != 1 {
		t.Fatalf("%s has %q %d times, want once: adapt relayEdits in cmd/msgpath/internal/audit/relay_test.go", e.file, e.old, n)
	}
	text = strings.Replace(text, e.old, e.new, 1)
	for _, path := range e.imports {
		if quoted := `"` + path + `"`; !strings.Contains(text, quoted) {
			text = strings.Replace(text, "import (", "import (\n"+quoted, 1)
		}
	}
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// copyCheckout copies what a build needs into a new directory.
func copyCheckout(t *testing.T) string {
	dir := t.TempDir()
	checkout := os.DirFS(root)
	err := fs.WalkDir(checkout, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "dist", "out"}, entry.Name()):
			return fs.SkipDir
		case entry.IsDir():
			return os.MkdirAll(filepath.Join(dir, name), 0o755)
		case !entry.Type().IsRegular():
			return nil
		}
		content, err := fs.ReadFile(checkout, name)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(dir, name), content, 0o644)
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
