package machine

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

func init() { NewPinner = newLinuxPinner }

func newLinuxPinner() (Pinner, error) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return Pinner{}, err
	}
	var cpus []int
	for cpu := 0; len(cpus) < allowed.Count(); cpu++ {
		if allowed.IsSet(cpu) {
			cpus = append(cpus, cpu)
		}
	}
	return Pinner{
		Pin: func(n int) error {
			var one unix.CPUSet
			one.Set(cpus[n%len(cpus)])
			return setAffinity(&one)
		},
		Unpin: func() error { return setAffinity(&allowed) },
	}, nil
}

// setAffinity covers threads that start meanwhile; later ones inherit it.
func setAffinity(cpus *unix.CPUSet) error {
	done := make(map[int]bool)
	for more := true; more; {
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return err
		}
		more = false
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			if err == nil && !done[id] {
				done[id], more, err = true, true, unix.SchedSetaffinity(id, cpus)
			}
			if err != nil && !errors.Is(err, unix.ESRCH) { // ESRCH: it has exited
				return err
			}
		}
	}
	return nil
}
