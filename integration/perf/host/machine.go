package host

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Describe names the hardware, the kernel, and the file system of dir.
func Describe(dir string) string {
	kib, _ := strconv.ParseFloat(find("/proc/meminfo", `MemTotal:\s*(\d+)`), 64)
	return fmt.Sprintf("%s; processors: %d, cores: %d; %.0f GiB; Linux %s; %s",
		cmp.Or(find("/proc/cpuinfo", `model name\s*: (.*)`), runtime.GOARCH),
		runtime.NumCPU(), len(Cores()), kib/(1<<20), find("/proc/sys/kernel/osrelease", `([\d.]+)`), fileSystem(dir))
}

func find(file, pattern string) string {
	text, _ := os.ReadFile(file)
	if m := regexp.MustCompile(pattern).FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return ""
}

func fileSystem(dir string) (kind string) {
	dir, _ = filepath.Abs(dir)
	dir, _ = filepath.EvalSymlinks(dir)
	mounts, _ := procfs.GetMounts()
	longest := 0
	for _, m := range mounts {
		if len(m.MountPoint) >= longest && strings.HasPrefix(dir+"/", strings.TrimSuffix(m.MountPoint, "/")+"/") {
			longest, kind = len(m.MountPoint), m.FSType
		}
	}
	return kind
}

// FreeMiB is the room on the file system of dir.
func FreeMiB(dir string) (int, error) {
	var fs unix.Statfs_t
	err := unix.Statfs(dir, &fs)
	return int(fs.Bavail * uint64(fs.Bsize) >> 20), err
}

// Stolen is the seconds, summed over the processors, for which the hypervisor has kept this machine waiting.
func Stolen() float64 {
	ticks, _ := strconv.ParseFloat(find("/proc/stat", `^cpu +(?:\d+ ){7}(\d+)`), 64)
	return ticks / 100
}
