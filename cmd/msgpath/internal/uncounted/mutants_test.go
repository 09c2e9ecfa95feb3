//go:build !msgpathcounters

// Examine always loads source with the tag msgpathcounters, so these tests need to run in only one build.

package uncounted

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A mutant adds uncounted work to a file of the project, by replacing old with new.
type mutant struct {
	file, old, new string
	want           string // prefix of the finding; "" for an edit that only supports another mutant
}

const getDataLine = "	data := m.GetData()\n"

var mutants = []mutant{
	{
		file: "relay/observe.go", old: getDataLine,
		new:  "	_ = proto.Unmarshal(m.GetData(), new(pb.WakuMessage))\n" + getDataLine,
		want: "decode not counted: proto.Unmarshal in (*Relay).observe (called from ",
	},
	{
		file: "relay/observe.go", old: "import (\n",
		new: "import (\n	\"google.golang.org/protobuf/proto\"\n",
	},
	{
		file: "relay/receive.go", old: "	t.handle(ctx, m)\n",
		new:  "	t.handle(ctx, m)\n	m.Data = append([]byte(nil), m.Data...)\n",
		want: "copy not counted: append of m.Data in (*Relay).Inject:",
	},
	{
		file: "archive/archive.go", old: "	if m.GetEphemeral() {\n",
		new:  "	if h := message.Blake3.Sum(env.Topic(), m); h == (message.Hash{}) || m.GetEphemeral() {\n",
		want: "hash not counted: message.Algorithm.Sum in newItem (called from (*Archive).store):",
	},
	{
		file: "archive/memory.go", old: "counters.Copy(r.counts, siteRetain, len(payload))", new: "_ = siteRetain",
		want: "copy not counted: bytes.Clone of payload in Row.copyPayload (called from Row.HeldPayload, Row.retained):",
	},
	{
		file: "relay/gossip.go", old: "counters.IDHash(counts, siteGossipID, len(topic)+len(data))", new: "_ = siteGossipID",
		want: "hash not counted: GossipID in gossipID (called from ",
	},
	{
		file: "relay/validate.go", old: "t.recent.add(m.ID, ", new: "t.recent.add(NetworkWaku.GossipID(t.name, m.GetData()), ",
		want: "hash not counted: Network.GossipID in (*topic).validate",
	},
	{
		// This stands in for the one caller of Network.GossipID, which is in a package that the test does not load.
		file: "relay/gossip.go", old: "func sha256ID(",
		new: "//msgpath:uncounted outside a node\nfunc idForBench() string { return NetworkWaku.GossipID(\"\", nil) }\n\nfunc sha256ID(",
	},
	{
		file: "message/seal.go", old: "counters.Encode(counts, site, len(data))", new: "_ = data",
		want: "encode not counted: proto.MarshalOptions.Marshal in Seal (called from ",
	},
}

// The mutated packages have the findings that the mutants want and no others, so unchanged they have none. The test
// loads only these packages, to avoid recompiling the rest. "make vet" examines every package.
func TestMutants(t *testing.T) {
	t.Parallel()
	overlay, want := mutate(t)
	o := Options{Dir: absolute(t, "../../../.."), Overlay: overlay}
	summaries, err := o.summaries(t.Context(), []string{"./message", "./relay", "./archive"}, o.Dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range reportOnAll(summaries).Findings {
		i := slices.IndexFunc(want, func(m mutant) bool { return m.file == f.File && strings.HasPrefix(f.Message, m.want) })
		if i < 0 {
			t.Errorf("%v: %s", f.Place, f.Message)
			continue
		}
		want = slices.Delete(want, i, i+1)
	}
	for _, m := range want {
		t.Errorf("%s: not found: %s", m.file, m.want)
	}
}

// mutate returns the changed files, and the mutants that are to be found.
func mutate(t *testing.T) (overlay map[string][]byte, want []mutant) {
	t.Helper()
	overlay = make(map[string][]byte)
	for _, m := range mutants {
		name, err := filepath.Abs(filepath.Join("../../../..", m.file))
		if err != nil {
			t.Fatal(err)
		}
		if overlay[name] == nil {
			if overlay[name], err = os.ReadFile(name); err != nil {
				t.Fatal(err)
			}
		}
		if n := bytes.Count(overlay[name], []byte(m.old)); n != 1 {
			t.Fatalf("%s has %q %d times, want it once", m.file, m.old, n)
		}
		overlay[name] = bytes.Replace(overlay[name], []byte(m.old), []byte(m.new), 1)
		if m.want != "" {
			want = append(want, m)
		}
	}
	return overlay, want
}
