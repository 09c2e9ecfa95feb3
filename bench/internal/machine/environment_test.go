package machine

import (
	"log/slog"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// ReadEnvironment must report the running kernel, and the current GC settings rather than those at process start.
func TestReadEnvironment(t *testing.T) {
	percent, limit := debug.SetGCPercent(57), debug.SetMemoryLimit(1<<40)
	defer func() {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	}()
	e := ReadEnvironment([]string{"msgpath", "bench", "all"}, slog.LevelInfo)
	want := map[string]string{
		"go": runtime.Version(), "goos": runtime.GOOS, "cores": strconv.Itoa(runtime.NumCPU()),
		"command": "msgpath bench all", "log level": "info", "gogc": "57", "gomemlimit": "1099511627776B",
	}
	if kernel, err := os.ReadFile("/proc/sys/kernel/osrelease"); err == nil {
		want["kernel"] = strings.TrimSpace(string(kernel))
	}
	for key, value := range want {
		if e[key] != value {
			t.Errorf("%s is %q, want %q", key, e[key], value)
		}
	}
	if runtime.GOOS == "linux" && !strings.HasSuffix(e["memory"], " GB") {
		t.Errorf("memory is %q", e["memory"])
	}
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(math.MaxInt64)
	if e := ReadEnvironment(nil, slog.LevelInfo); e["gogc"] != "off" || e["gomemlimit"] != "off" {
		t.Errorf("gogc %s, gomemlimit %s, want off", e["gogc"], e["gomemlimit"])
	}
}

func TestDescribeLoad(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other systems may not report their load")
	}
	e := make(map[string]string)
	DescribeLoad(t.Context(), e)
	if load, err := strconv.ParseFloat(e["load"], 64); err != nil || load < 0 {
		t.Errorf("load is %q", e["load"])
	}
	if percent, err := strconv.Atoi(strings.TrimSuffix(e["other work"], " %")); err != nil || percent < 0 || percent > 100 {
		t.Errorf("other work is %q", e["other work"])
	}
}

func TestDescribeBuild(t *testing.T) {
	info := &debug.BuildInfo{
		Deps: []*debug.Module{
			{Path: "github.com/libp2p/go-libp2p", Version: "v0.52.0"},
			{Path: "github.com/libp2p/go-libp2p-kad-dht", Version: "v9.9.9"},
			{Path: "modernc.org/sqlite", Version: "v1.2.3", Replace: &debug.Module{Path: "example.org/sqlite", Version: "v7.0.0"}},
		},
		Settings: []debug.BuildSetting{{Key: "-tags", Value: "race,crashpoints"}, {Key: "vcs.revision", Value: "abc"}, {Key: "vcs.modified", Value: "true"}},
	}
	want := map[string]string{"go-libp2p": "v0.52.0", "sqlite": "v1.2.3 => example.org/sqlite v7.0.0", "tags": "race,crashpoints", "commit": "abc+dirty"}
	got := make(map[string]string)
	describeBuild(got, info)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
