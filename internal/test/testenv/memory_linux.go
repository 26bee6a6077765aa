package testenv

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// executableBytes limits how much of the test binary's mapped pages counts as memory in use. How much of it the kernel
// maps depends on the file system: about 43 MiB on tmpfs, but 77 MiB on ext4 with large folios.
const executableBytes = 48 << 20

// PeakMemory returns the peak resident bytes of this process. Unlike the figure of getrusage, it does not include the
// peak of the parent.
func PeakMemory() (int64, error) { return PeakMemoryOf(os.Getpid()) }

// PeakMemoryOf is PeakMemory for any running process.
func PeakMemoryOf(pid int) (int64, error) {
	path := fmt.Sprintf("/proc/%d/status", pid)
	status, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	var peak, file, shared int64
	scan := func(name string, kib *int64) error {
		_, rest, _ := strings.Cut(string(status), name+":")
		_, err := fmt.Sscan(rest, kib)
		return err
	}
	if err := errors.Join(scan("VmHWM", &peak), scan("RssFile", &file), scan("RssShmem", &shared)); err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	return peak<<10 - max((file+shared)<<10-executableBytes, 0), nil
}
