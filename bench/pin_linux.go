package bench

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

func init() { pin = pinThreads }

func pinThreads() (unpin func() error, err error) {
	var allowed, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return nil, err
	}
	var cpus []int
	for cpu := 0; len(cpus) < allowed.Count(); cpu++ {
		if allowed.IsSet(cpu) {
			cpus = append(cpus, cpu)
		}
	}
	one.Set(cpus[os.Getppid()%len(cpus)])
	return func() error { return setAffinity(&allowed) }, setAffinity(&one)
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
