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

// AvailableMemory returns the bytes that the machine and this process's container can give.
func AvailableMemory() float64 {
	available := cgroupLimit(os.DirFS("/"))
	if machine, err := mem.VirtualMemory(); err == nil {
		available = min(available, float64(machine.Available))
	}
	return available
}

// cgroupLimit returns the tightest memory limit of this process's control group and its
// parents, or infinity.
func cgroupLimit(root fs.FS) float64 {
	files := []string{"sys/fs/cgroup/memory.max", "sys/fs/cgroup/memory/memory.limit_in_bytes"} // of a container: v2, v1
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")                                          // only Linux has it
	for line := range strings.Lines(string(groups)) {
		group, v2 := strings.CutPrefix(strings.TrimSpace(line), "0::")
		for ; v2 && len(group) > 1; group = path.Dir(group) {
			files = append(files, path.Join("sys/fs/cgroup", group, "memory.max"))
		}
	}
	limit := math.Inf(1)
	for _, file := range files {
		text, _ := fs.ReadFile(root, file) // missing or "max": no limit
		if bytes, err := strconv.ParseFloat(strings.TrimSpace(string(text)), 64); err == nil {
			limit = min(limit, bytes)
		}
	}
	return limit
}
