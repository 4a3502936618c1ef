package sparemem

import (
	"testing"
	"testing/fstest"
)

func TestMemoryIsTheLeastOfMachineAndControlGroups(t *testing.T) {
	type files = map[string]string
	machine := Memory{8 << 30, 8 << 30}
	for name, c := range map[string]struct {
		groups string
		files  files
		want   Memory
	}{
		"no groups":     {want: machine},
		"no limit":      {"0::/a\n", files{"a/memory.max": "max\n", "a/memory.current": "5\n"}, machine},
		"container":     {"0::/\n", files{"memory.max": "1000\n", "memory.current": "300\n"}, Memory{1000, 700}},
		"unknown usage": {"0::/\n", files{"memory.max": "1000\n"}, Memory{1000, 0}},
		"parent": {
			"0::/a/b\n", files{"a/b/memory.max": "900", "a/b/memory.current": "1", "a/memory.max": "2000", "a/memory.current": "1900"},
			Memory{900, 100},
		},
		"throttled": {"0::/a\n", files{"a/memory.max": "2000", "a/memory.high": "1500", "a/memory.current": "1600"}, Memory{1500, 0}},
		"version 1": {
			"5:cpu:/x\n4:memory:/docker/x\n", files{"memory/memory.limit_in_bytes": "3000", "memory/memory.usage_in_bytes": "1000"},
			Memory{3000, 2000},
		},
		"version 1 below a group that it cannot see": {
			"4:cpu,memory:/pods/x\n", files{
				"memory/memory.limit_in_bytes": "9223372036854771712", "memory/memory.usage_in_bytes": "1000",
				"memory/memory.stat": "rss 5\nhierarchical_memory_limit 3000\nhierarchical_memsw_limit 9000\n",
			}, Memory{3000, 2000},
		},
		"version 1 without a limit": {
			"4:memory:/\n", files{"memory/memory.limit_in_bytes": "9223372036854771712", "memory/memory.usage_in_bytes": "1"}, machine,
		},
	} {
		root := fstest.MapFS{
			"proc/meminfo":     {Data: []byte("MemTotal: 9388608 kB\nMemFree:  5 kB\nMemAvailable:    8388608 kB\nBuffers: 7 kB\n")},
			"proc/self/cgroup": {Data: []byte(c.groups)},
		}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := lookIn(root); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
		limit := c.want.Available
		if c.want == machine {
			limit = 0
		}
		if got := limitIn(root); got != limit {
			t.Errorf("%s: the limit is %d", name, got)
		}
	}
	if got := lookIn(fstest.MapFS{}); got != (Memory{}) {
		t.Errorf("without /proc: %+v", got)
	}
}
