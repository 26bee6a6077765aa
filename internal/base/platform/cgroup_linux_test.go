package platform

import (
	"testing"
	"testing/fstest"
)

func TestCgroupMemory(t *testing.T) {
	const (
		disk    = "21 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw\n"
		unified = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
		hybrid  = "31 30 0:27 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n" +
			"32 30 0:28 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu,cpuacct\n" +
			"33 30 0:29 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
		subtree = `33 30 0:29 /pods/a\134x2db /sys/fs/cgroup/memory ro master:9 - cgroup cgroup rw,memory` + "\n"
	)
	for _, c := range []struct {
		name, groups, mounts string
		files                map[string]string // below /sys/fs/cgroup
		want                 int64
	}{
		{"no cgroups", "", "", nil, 0},
		{"no limit", "0::/a\n", unified, map[string]string{"a/memory.max": "max", "a/memory.high": "max"}, 0},
		{"container", "0::/\n", unified, map[string]string{"memory.max": "500"}, 500},
		{
			"service", "0::/system.slice/a:b.service\n", unified,
			map[string]string{"system.slice/a:b.service/memory.max": "500", "system.slice/c.service/memory.max": "1"},
			500,
		},
		{"lower ancestor", "0::/a/b\n", unified, map[string]string{"a/memory.max": "300", "a/b/memory.max": "500"}, 300},
		{"throttled", "0::/a\n", unified, map[string]string{"a/memory.max": "500", "a/memory.high": "400"}, 400},
		{"outside the namespace", "0::/../b\n", unified, map[string]string{"memory.max": "1"}, 0},
		{
			"version 1", "5:cpu,cpuacct:/c\n4:memory:/a\n0::/\n", hybrid,
			map[string]string{
				"memory/memory.limit_in_bytes":   "9223372036854771712",
				"memory/a/memory.limit_in_bytes": "500",
				"memory/c/memory.limit_in_bytes": "1",
			},
			500,
		},
		{
			"mounted subtree", `4:memory:/pods/a\x2db` + "\n", subtree,
			map[string]string{"memory/memory.limit_in_bytes": "500"},
			500,
		},
		{
			"limit of a parent that is not mounted", `4:memory:/pods/a\x2db` + "\n", subtree,
			map[string]string{
				"memory/memory.limit_in_bytes": "9223372036854771712",
				"memory/memory.stat":           "cache 1\nhierarchical_memory_limit 300\nhierarchical_memsw_limit 2\ntotal_cache 1",
			},
			300,
		},
		{
			"sibling of the mounted subtree", `4:memory:/pods/a\x2dbc` + "\n", subtree,
			map[string]string{"memory/memory.limit_in_bytes": "1"},
			0,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := fstest.MapFS{
				"proc/self/cgroup":    {Data: []byte(c.groups)},
				"proc/self/mountinfo": {Data: []byte(disk + c.mounts)},
			}
			for name, limit := range c.files {
				root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(limit + "\n")}
			}
			if got := cgroupMemory(root); got != c.want {
				t.Errorf("limit %d, want %d", got, c.want)
			}
		})
	}
}
