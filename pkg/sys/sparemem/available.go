package sparemem

import (
	"io/fs"
	"os"
	"path"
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

func lookIn(root fs.FS) Memory {
	read := func(name string) string {
		text, _ := fs.ReadFile(root, name)
		return string(text)
	}
	number := func(text string) (int64, error) { return strconv.ParseInt(strings.TrimSpace(text), 10, 64) }
	_, after, _ := strings.Cut(read("proc/meminfo"), "MemAvailable:")
	text, _, _ := strings.Cut(after, "kB")
	kilobytes, _ := number(text)
	m := Memory{Available: kilobytes << 10, Free: kilobytes << 10}
	for line := range strings.Lines(read("proc/self/cgroup")) {
		for _, files := range limitsOf(strings.TrimSpace(line)) {
			limit, err := number(read(files.limit))
			if err != nil {
				continue
			}
			usage, err := number(read(files.usage))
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
	switch fields[1] {
	case "":
	case "memory":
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
