package host

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
)

// CPUs are numbers of processors.
type CPUs []uint64

// String is the list that taskset takes.
func (c CPUs) String() string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint([]uint64(c)), "[]"), " ", ",")
}

// CPUsOf returns where the processes may run.
func CPUsOf(pids ...int) (cpus CPUs) {
	for _, pid := range pids {
		if p, err := procfs.NewProc(pid); err == nil {
			status, _ := p.NewStatus()
			cpus = append(cpus, status.CpusAllowedList...)
		}
	}
	slices.Sort(cpus)
	return slices.Compact(cpus)
}

// Cores groups this process's processors by the core whose hardware threads they are.
func Cores() (cores []CPUs) {
	index := map[string]int{}
	for _, cpu := range CPUsOf(os.Getpid()) {
		siblings, err := os.ReadFile(fmt.Sprintf("/sys/devices/system/cpu/cpu%d/topology/thread_siblings_list", cpu))
		if i, ok := index[string(siblings)]; ok && err == nil {
			cores[i] = append(cores[i], cpu)
		} else {
			index[string(siblings)], cores = len(cores), append(cores, CPUs{cpu})
		}
	}
	return cores
}

// Split moves this process to the second half of the cores, and returns the first.
func Split(cores []CPUs) (others CPUs, err error) {
	if len(cores) < 2 {
		return nil, errors.New("there is only one core")
	}
	own := slices.Concat(cores[len(cores)/2:]...)
	if out, err := exec.Command("taskset", "-a", "-c", "-p", own.String(), fmt.Sprint(os.Getpid())).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("taskset: %w %s", err, out)
	}
	runtime.GOMAXPROCS(len(own))
	return slices.Sorted(slices.Values(slices.Concat(cores[:len(cores)/2]...))), nil
}
