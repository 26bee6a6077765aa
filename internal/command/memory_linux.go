package command

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// memoryTotal is the memory of the cgroup, or of the machine if that is less; 0 if unknown.
func memoryTotal() int64 {
	var total int64
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) == nil {
		total = int64(uint64(info.Totalram) * uint64(info.Unit))
	}
	if b, err := os.ReadFile("/sys/fs/cgroup/memory.max"); err == nil {
		if n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil && n > 0 && (total == 0 || n < total) {
			total = n
		}
	}
	return total
}
