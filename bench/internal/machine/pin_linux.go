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

// setAffinity sets the CPU affinity of every thread of the process. It lists the threads again until it finds no new
// one, to cover threads that start during the call. Threads that start later inherit the affinity.
func setAffinity(cpus *unix.CPUSet) error {
	seen := make(map[int]bool)
	for foundNew := true; foundNew; {
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return err
		}
		foundNew = false
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			if err == nil && !seen[id] {
				seen[id] = true
				foundNew = true
				err = unix.SchedSetaffinity(id, cpus)
			}
			if err != nil && !errors.Is(err, unix.ESRCH) { // ESRCH means that the thread has exited
				return err
			}
		}
	}
	return nil
}
