package sparemem

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Memory is what the machine has for this process, in bytes. Both are 0 if the kernel does not tell.
type Memory struct {
	// Available is what the machine could free, or the lowest limit of the process's control groups. Lent memory counts as free.
	Available int64
	// Free is no more than that, nor than any of those groups has left.
	Free int64
}

// Look returns the present figures.
func Look() Memory { return lookIn(os.DirFS("/")) }

// Limit returns the lowest memory limit of the process's control groups, or 0 if none is below the memory of the machine.
func Limit() int64 { return limitIn(os.DirFS("/")) }

func limitIn(root fs.FS) int64 {
	total := field(read(root, "proc/meminfo"), "MemTotal:") << 10
	if limit := withinGroups(root, Memory{Available: total}).Available; limit < total {
		return limit
	}
	return 0
}

func lookIn(root fs.FS) Memory {
	available := field(read(root, "proc/meminfo"), "MemAvailable:") << 10
	return withinGroups(root, Memory{Available: available, Free: available})
}

func read(root fs.FS, name string) string {
	text, _ := fs.ReadFile(root, name)
	return string(text)
}

func number(text string) (int64, error) { return strconv.ParseInt(strings.TrimSpace(text), 10, 64) }

// field returns the number that follows a name, or 0.
func field(text, name string) int64 {
	_, after, _ := strings.Cut(text, name)
	line, _, _ := strings.Cut(after, "\n")
	n, _ := number(strings.TrimSuffix(line, "kB"))
	return n
}

// withinGroups lowers m to what the process's control groups allow.
func withinGroups(root fs.FS, m Memory) Memory {
	for line := range strings.Lines(read(root, "proc/self/cgroup")) {
		for _, files := range limitsOf(strings.TrimSpace(line)) {
			limit, err := number(read(root, files.limit))
			if err != nil {
				continue
			}
			// In version 1, a container also learns the limits of the groups above it, which it cannot see.
			if dir, v1 := strings.CutSuffix(files.limit, "memory.limit_in_bytes"); v1 {
				above := field(read(root, dir+"memory.stat"), "hierarchical_memory_limit")
				limit = min(limit, cmp.Or(above, limit))
			}
			usage, err := number(read(root, files.usage))
			if err != nil {
				usage = limit
			}
			m.Available = min(m.Available, limit)
			m.Free = min(m.Free, max(0, limit-usage))
		}
	}
	return m
}

type limitFiles struct{ limit, usage string }

// limitsOf returns the files of a control group and of all above it. A container may see its own at the top.
func limitsOf(line string) (all []limitFiles) {
	fields := strings.SplitN(line, ":", 3)
	if len(fields) < 3 {
		return nil
	}
	top, names := "sys/fs/cgroup", []limitFiles{{"memory.max", "memory.current"}, {"memory.high", "memory.current"}}
	switch {
	case fields[1] == "":
	case slices.Contains(strings.Split(fields[1], ","), "memory"):
		top, names = "sys/fs/cgroup/memory", []limitFiles{{"memory.limit_in_bytes", "memory.usage_in_bytes"}}
	default:
		return nil
	}
	for group := path.Join("/", fields[2]); ; group = path.Dir(group) {
		for _, name := range names {
			all = append(all, limitFiles{path.Join(top, group, name.limit), path.Join(top, group, name.usage)})
		}
		if group == "/" {
			return all
		}
	}
}
