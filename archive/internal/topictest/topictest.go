package topictest

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

const shard0, shard1, shard2 = "/waku/2/rs/0/0", "/waku/2/rs/0/1", "/waku/2/rs/0/2"

func roomTopic(i int) string { return fmt.Sprintf("/chat/1/room%d/proto", i) }

// longContentTopic does not fit into a page of a database index, not even compressed.
var longContentTopic = func() string {
	var text strings.Builder
	for text.Len() < 10_000 {
		text.WriteString(rand.Text())
	}
	return text.String()
}()

// Fill inserts the test rows with the numbers [from, to) into each backend. The rows are spread over 10 content topics
// ("rooms") and two pubsub topics ("shards"), and three rows share each timestamp. Only rows 0 to 6 have rare topics.
func Fill(t testing.TB, from, to int, backends ...archive.Backend) {
	t.Helper()
	for ; from < to; from += 5000 {
		var rows []archive.Row
		for i := from; i < min(from+5000, to); i++ {
			topic := [...]string{shard0, shard1}[i/10%2]
			m := &pb.WakuMessage{
				Payload: fmt.Appendf(nil, "%200d", i), ContentTopic: roomTopic(i % 10), Timestamp: new(int64(i / 3)),
			}
			switch {
			case i < 3:
				m.ContentTopic = "/rare"
			case i == 3:
				m.ContentTopic = longContentTopic
			case i < 7:
				topic = shard2
			}
			rows = append(rows, archive.Row{Key: message.Key{Timestamp: m.GetTimestamp(), Hash: message.Blake3.Sum(topic, m)}, Topic: topic, Message: m}) //msgpath:uncounted rows of a test
		}
		for _, b := range backends {
			if _, err := b.Insert(t.Context(), rows); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Selections returns selections that filter by content topic, keyed by a name for the test case. Once Fill has
// inserted 2,000 rows, further rows do not change how many rows a selection returns.
func Selections() map[string]archive.Selection {
	base := map[string]archive.Selection{
		"absent":       {Topic: shard0, ContentTopics: []string{"/absent"}},
		"rare":         {Topic: shard0, ContentTopics: []string{"/rare"}},
		"long":         {ContentTopics: []string{longContentTopic}},
		"common":       {Topic: shard0, ContentTopics: []string{roomTopic(4)}},
		"wrong-shard":  {Topic: shard2, ContentTopics: []string{roomTopic(4)}},
		"any-shard":    {ContentTopics: []string{roomTopic(4)}},
		"several":      {ContentTopics: []string{roomTopic(4), "/rare", roomTopic(5), "/absent", roomTopic(4)}},
		"between-keys": {ContentTopics: []string{roomTopic(4)}, After: &message.Key{Timestamp: 300, Hash: message.Hash{0x80}}, Before: &message.Key{Timestamp: 330}},
	}
	bothDirections := make(map[string]archive.Selection)
	for name, s := range base {
		s.Data = true
		s.Limit = archive.DefaultPage + 1
		bothDirections[name+"/forward"] = s
		s.Descending = true
		bothDirections[name+"/backward"] = s
	}
	return bothDirections
}

// RequireSame fails the test unless b returns the same keys for s as the reference backend model, and no damaged row.
func RequireSame(t *testing.T, b, model archive.Backend, s archive.Selection) {
	t.Helper()
	got, err := b.Select(t.Context(), s)
	want, modelErr := model.Select(t.Context(), s)
	if err != nil || modelErr != nil || !slices.EqualFunc(got, want, func(a, b archive.Row) bool { return a.Key == b.Key && !a.Damaged }) {
		t.Errorf("%.200v: %d rows, %v, which differ from the model's %d, %v", s, len(got), err, len(want), modelErr)
	}
}

// RequireCostOfPage checks that the cost of a query does not grow with the archive. It fills b, and fails if one of
// Selections returns wrong rows, or reads more than twice as many database pages once b has ten times as many rows.
// pagesRead runs a selection and returns how many database pages it has read.
func RequireCostOfPage(t *testing.T, b archive.Backend, pagesRead func(archive.Selection) int) {
	const initialRows = 2000
	model := archive.NewMemory()
	pagesBefore := make(map[string]int)
	Fill(t, 0, initialRows, b, model)
	for name, s := range Selections() {
		pagesBefore[name] = pagesRead(s)
	}
	Fill(t, initialRows, 10*initialRows, b, model)
	for name, s := range Selections() {
		RequireSame(t, b, model, s)
		if pagesAfter := pagesRead(s); pagesAfter == 0 || pagesAfter > 2*pagesBefore[name] {
			t.Errorf("%s read %d pages of %d rows and %d pages of ten times as many",
				name, pagesBefore[name], initialRows, pagesAfter)
		}
	}
}

// Benchmark times each of Selections on a backend with 100,000 rows and on one with 1,000,000. It alternates between
// the two backends, so that drift in machine load cancels out of the ratio of their times.
func Benchmark(b *testing.B, open func() archive.Backend) {
	backends := [...]archive.Backend{open(), open()}
	Fill(b, 0, 100_000, backends[:]...)
	Fill(b, 100_000, 1_000_000, backends[1])
	selections := Selections()
	for _, name := range slices.Sorted(maps.Keys(selections)) {
		b.Run(name, func(b *testing.B) {
			var took [len(backends)]time.Duration
			for b.Loop() {
				for i, backend := range backends {
					start := time.Now()
					if _, err := backend.Select(b.Context(), selections[name]); err != nil {
						b.Fatal(err)
					}
					took[i] += time.Since(start)
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(took[0])/float64(b.N), "ns/100k")
			b.ReportMetric(float64(took[1])/float64(b.N), "ns/1M")
			b.ReportMetric(float64(took[1])/float64(took[0]), "ratio")
		})
	}
}
