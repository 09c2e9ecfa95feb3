package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// An archive is filled at full speed with twice as many messages as fit. Its files must stay within 1.2 times
// Retention.Bytes, or 1.3 times for a small limit, and it must keep the newest messages.
func TestFilesStayWithinTheRetention(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	requireWithinRetention(t, 16<<20, 1.3, 2100, 50_000)
	if os.Getenv("MSGPATH_LONG_TESTS") != "" {
		requireWithinRetention(t, 16<<20, 1.3, 300)
		requireWithinRetention(t, 100<<20, 1.2, 100, 700, 2100, 4000, 4096, 50_000)
	}
}

func requireWithinRetention(t *testing.T, limit int64, maxRatio float64, payloadSizes ...int) {
	for _, size := range payloadSizes {
		for _, order := range []string{"in order", "mixed"} {
			if order == "mixed" && (size < InlineBytes || runtime.GOOS != "linux") {
				continue
			}
			t.Run(fmt.Sprintf("%d MiB of %d %s", limit>>20, size, order), func(t *testing.T) {
				used, log := fillTwice(t, limit, size, order == "mixed")
				if used > maxRatio {
					t.Errorf("%.3f times the limit was on the disk, want at most %v", used, maxRatio)
				}
				if size >= InlineBytes {
					log += 1. / 16 // add the size limit of one segment
				}
				if limit == 100<<20 && log > 1./8 {
					t.Errorf("the log and a segment took %.3f of the limit, want at most an eighth", log)
				}
			})
		}
	}
}

// fillTwice stores twice as many messages as fit in limit. It returns the peak disk usage of all files and of the WAL,
// as fractions of limit. With mixed, every 20th message of the first half is newer than all others, like a live message
// that arrives while store-sync fetches old ones. Such a message keeps its segment from being removed.
func fillTwice(t *testing.T, limit int64, size int, mixed bool) (used, logged float64) {
	dir := t.TempDir()
	d := openFile(t, Options{RetainBytes: limit}, filepath.Join(dir, "archive.db"))
	var peak, file, log int64
	a, err := archive.New(d, archive.Options{
		Retention: archive.Retention{Bytes: limit, Interval: time.Hour},
		Observe: func(int, time.Duration, error) { // after each insert
			log = max(log, diskUsage(t, d.logPath))
			if used := diskUsage(t, dir); used > peak {
				peak, file = used, diskUsage(t, d.file)
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	runErr := make(chan error, 1)
	go func() { runErr <- a.Run(ctx) }()
	start, n := time.Now(), int(2*limit/int64(size+archive.RowBytes))
	stamps := make([]int64, n)
	for i := range n {
		stamps[i] = int64(i + 1)
		if mixed && i < n/2 && i%20 == 0 {
			stamps[i] += int64(n)
		}
		m := &pb.WakuMessage{Payload: make([]byte, size), ContentTopic: "/disk/1/test/proto", Timestamp: &stamps[i]}
		env, err := message.Seal(counters.Set{}, message.Format{}, archivetest.Topic, m, counters.Site{})
		if err == nil {
			err = a.Store(ctx, env)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	cancel()
	if err := <-runErr; err != nil {
		t.Error(err)
	}
	took := time.Since(start)
	if err := a.Prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	kept, err := d.Size(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ratio := func(bytes int64) float64 { return float64(bytes) / float64(limit) }
	t.Logf("%.0f messages/s, most on the disk %.3f of the limit, with a file of %.3f; log up to %.3f; kept %d messages, %.3f",
		float64(n)/took.Seconds(), ratio(peak), ratio(file), ratio(log), kept.Messages, ratio(kept.Bytes))
	if ratio(kept.Bytes) < 0.95 || kept.Bytes > limit {
		t.Errorf("%d bytes are kept, want nearly %d", kept.Bytes, limit)
	}
	oldest, err := d.Select(t.Context(), archive.Selection{Limit: 1})
	slices.Sort(stamps)
	if err != nil || oldest[0].Key.Timestamp != stamps[n-int(kept.Messages)] {
		t.Errorf("the oldest of %d is %v, %v, want the newest %d", n, oldest, err, kept.Messages)
	}
	return ratio(peak), ratio(log)
}

// diskUsage returns the bytes allocated to a file or folder, or 0 if it does not exist.
func diskUsage(t *testing.T, name string) (bytes int64) {
	err := filepath.WalkDir(name, func(_ string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		if err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // removed meanwhile
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
	return bytes
}
