package sparemem

import (
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
)

// Available returns the bytes that the machine could free for this process, within the limits of its control groups. Lent
// memory counts as free. The result is 0 if the kernel does not tell.
func Available() int64 { return availableIn(os.DirFS("/")) }

func availableIn(root fs.FS) int64 {
	read := func(name string) string {
		text, _ := fs.ReadFile(root, name)
		return string(text)
	}
	_, after, _ := strings.Cut(read("proc/meminfo"), "MemAvailable:")
	kilobytes, _, _ := strings.Cut(after, "kB")
	available, _ := strconv.ParseInt(strings.TrimSpace(kilobytes), 10, 64)
	available <<= 10
	for line := range strings.Lines(read("proc/self/cgroup")) {
		for _, name := range limitFiles(strings.TrimSpace(line)) {
			if limit, err := strconv.ParseInt(strings.TrimSpace(read(name)), 10, 64); err == nil {
				available = min(available, limit)
			}
		}
	}
	return available
}

// limitFiles returns the files with the limits of a control group and of all above it. A container may see its own at the top.
func limitFiles(line string) (files []string) {
	fields := strings.SplitN(line, ":", 3)
	if len(fields) < 3 {
		return nil
	}
	top, names := "sys/fs/cgroup", []string{"memory.max", "memory.high"}
	switch fields[1] {
	case "":
	case "memory":
		top, names = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
	default:
		return nil
	}
	for group := path.Join("/", fields[2]); ; group = path.Dir(group) {
		for _, name := range names {
			files = append(files, path.Join(top, group, name))
		}
		if group == "/" {
			return files
		}
	}
}
