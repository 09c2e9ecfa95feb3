package machine

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestCgroupLimit(t *testing.T) {
	root := fstest.MapFS{}
	if got := cgroupLimit(root); !math.IsInf(got, 1) {
		t.Errorf("without cgroups: %v", got)
	}
	root["proc/self/cgroup"] = &fstest.MapFile{Data: []byte("1:cpu:/\n0::/ci/job\n")}
	root["sys/fs/cgroup/ci/job/memory.max"] = &fstest.MapFile{Data: []byte("max\n")}
	root["sys/fs/cgroup/ci/memory.max"] = &fstest.MapFile{Data: []byte("2000\n")}
	if got := cgroupLimit(root); got != 2000 {
		t.Errorf("got %v, want the parent's 2000", got)
	}
}
