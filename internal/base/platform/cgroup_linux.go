package platform

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// hierarchy is the tree of control groups that limits memory, in one version of cgroups.
type hierarchy struct {
	fileSystem string
	controller string   // empty in version 2, which has one tree for all controllers
	limits     []string // names of the files that hold a limit
	// inherited is the field of memory.stat with the lowest limit of all ancestors, including those that are not mounted.
	inherited string
}

var hierarchies = []hierarchy{
	{fileSystem: "cgroup2", limits: []string{"memory.max", "memory.high"}},
	{fileSystem: "cgroup", controller: "memory", limits: []string{"memory.limit_in_bytes"}, inherited: "hierarchical_memory_limit"},
}

// cgroupMemory returns the lowest memory limit of the process's control group and its ancestors, in bytes, or 0 if it
// finds none. Version 2 does not reveal the limits of ancestors that are not mounted. root is the file system's root.
func cgroupMemory(root fs.FS) int64 {
	groups, mounts := readText(root, "/proc/self/cgroup"), readText(root, "/proc/self/mountinfo")
	var lowest int64
	for _, h := range hierarchies {
		for _, dir := range h.directories(groups, mounts) {
			for _, limit := range h.limitsIn(root, dir) {
				// "max" means no limit. Version 1 reports a number above any machine's memory instead.
				if n, err := strconv.ParseInt(limit, 10, 64); err == nil {
					lowest = lowerLimit(lowest, n)
				}
			}
		}
	}
	return lowest
}

// limitsIn returns the texts of the limits in a group's directory.
func (h hierarchy) limitsIn(root fs.FS, dir string) (limits []string) {
	for _, name := range h.limits {
		limits = append(limits, readText(root, path.Join(dir, name)))
	}
	if h.inherited == "" {
		return limits
	}
	for line := range strings.Lines(readText(root, path.Join(dir, "memory.stat"))) {
		if limit, ok := strings.CutPrefix(line, h.inherited+" "); ok {
			limits = append(limits, strings.TrimSpace(limit))
		}
	}
	return limits
}

// lowerLimit returns the lower of two limits, where 0 means none.
func lowerLimit(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// mountEscapes decodes the paths in /proc/self/mountinfo.
var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// directories returns the directories of the process's group and its ancestors. A container often has only a subtree
// mounted, so the group's path is resolved against the root of each mount.
func (h hierarchy) directories(groups, mounts string) []string {
	group, ok := h.group(groups)
	if !ok {
		return nil
	}
	var dirs []string
	for line := range strings.Lines(mounts) {
		// ID PARENT DEVICE ROOT MOUNT-POINT OPTIONS [TAG...] - TYPE SOURCE SUPER-OPTIONS
		before, after, _ := strings.Cut(line, " - ")
		mount, kind := strings.Fields(before), strings.Fields(after)
		if len(mount) < 5 || len(kind) < 3 || kind[0] != h.fileSystem {
			continue
		}
		if h.controller != "" && !h.listedIn(kind[2]) {
			continue
		}
		subtree, point := mountEscapes.Replace(mount[3]), mountEscapes.Replace(mount[4])
		below, ok := strings.CutPrefix(group+"/", strings.TrimSuffix(subtree, "/")+"/")
		if !ok || strings.HasPrefix(below, "../") { // the group is outside this mount
			continue
		}
		for dir := path.Clean(below); dir != "." && dir != "/"; dir = path.Dir(dir) {
			dirs = append(dirs, path.Join(point, dir))
		}
		dirs = append(dirs, point)
	}
	return dirs
}

// group finds the process's group in the text of /proc/self/cgroup, whose lines are ID:CONTROLLERS:PATH.
func (h hierarchy) group(groups string) (string, bool) {
	for line := range strings.SplitSeq(groups, "\n") {
		if fields := strings.SplitN(line, ":", 3); len(fields) == 3 && h.listedIn(fields[1]) {
			return fields[2], true
		}
	}
	return "", false
}

func (h hierarchy) listedIn(list string) bool {
	return slices.Contains(strings.Split(list, ","), h.controller)
}

// readText returns the trimmed content of a file, or "" if it cannot be read.
func readText(root fs.FS, name string) string {
	b, err := fs.ReadFile(root, strings.TrimPrefix(name, "/"))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}
