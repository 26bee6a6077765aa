package platform

import (
	"os"

	"golang.org/x/sys/unix"
)

// Exchange swaps two directories atomically. It returns errors.ErrUnsupported if the file system cannot.
func Exchange(a, b string) error {
	return exchangeError(a, b, unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE))
}

// TotalMemory returns the smaller of the cgroup's memory limit and the machine's memory, in bytes, or 0 if neither is
// known.
func TotalMemory() int64 {
	var total int64
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) == nil {
		total = int64(uint64(info.Totalram) * uint64(info.Unit))
	}
	return lowerLimit(total, cgroupMemory(os.DirFS("/")))
}
