package machine

import (
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/shirou/gopsutil/v4/mem"
)

// AvailableMemory returns the machine's available memory in bytes, or this process's cgroup limit if that is lower.
func AvailableMemory() float64 {
	available := cgroupLimit(os.DirFS("/"))
	if stats, err := mem.VirtualMemory(); err == nil {
		available = min(available, float64(stats.Available))
	}
	return available
}

// cgroupLimit returns the lowest memory limit of this process's control group and its parents, in bytes. It returns
// infinity if there is no limit.
func cgroupLimit(root fs.FS) float64 {
	// A container sees its own limit in one of these files: the first with cgroup v2, the second with v1.
	files := []string{"sys/fs/cgroup/memory.max", "sys/fs/cgroup/memory/memory.limit_in_bytes"}
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // only Linux has this file
	for line := range strings.Lines(string(groups)) {
		group, isV2 := strings.CutPrefix(strings.TrimSpace(line), "0::")
		for ; isV2 && len(group) > 1; group = path.Dir(group) {
			files = append(files, path.Join("sys/fs/cgroup", group, "memory.max"))
		}
	}
	limit := math.Inf(1)
	for _, file := range files {
		text, _ := fs.ReadFile(root, file) // a file that is missing or says "max" sets no limit
		if bytes, err := strconv.ParseFloat(strings.TrimSpace(string(text)), 64); err == nil {
			limit = min(limit, bytes)
		}
	}
	return limit
}
