package sparemem

import (
	"testing"
	"testing/fstest"
)

func TestAvailableIsTheLeastOfMachineAndControlGroups(t *testing.T) {
	const machine = 8 << 30
	for name, c := range map[string]struct {
		groups string
		files  map[string]string
		want   int64
	}{
		"no groups": {want: machine},
		"no limit":  {"0::/a\n", map[string]string{"a/memory.max": "max\n"}, machine},
		"container": {"0::/\n", map[string]string{"memory.max": "1000\n"}, 1000},
		"parent":    {"0::/a/b\n", map[string]string{"a/b/memory.max": "max\n", "a/memory.max": "2000\n"}, 2000},
		"throttled": {"0::/a\n", map[string]string{"a/memory.max": "2000\n", "a/memory.high": "1500\n"}, 1500},
		"version 1": {"5:cpu:/x\n4:memory:/docker/x\n", map[string]string{"memory/memory.limit_in_bytes": "3000\n"}, 3000},
		"version 1 without a limit": {
			"4:memory:/\n", map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712\n"}, machine,
		},
	} {
		root := fstest.MapFS{
			"proc/meminfo":     {Data: []byte("MemFree:  5 kB\nMemAvailable:    8388608 kB\nBuffers: 7 kB\n")},
			"proc/self/cgroup": {Data: []byte(c.groups)},
		}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := availableIn(root); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
	if got := availableIn(fstest.MapFS{}); got != 0 {
		t.Errorf("without /proc: %d", got)
	}
}
