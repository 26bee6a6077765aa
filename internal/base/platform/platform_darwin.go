package platform

import "golang.org/x/sys/unix"

// Exchange swaps two directories atomically. It returns errors.ErrUnsupported if the file system cannot.
func Exchange(a, b string) error { return exchangeError(a, b, unix.RenamexNp(a, b, unix.RENAME_SWAP)) }

// TotalMemory returns the machine's memory in bytes, or 0 if it is not known.
func TotalMemory() int64 {
	n, err := unix.SysctlUint64("hw.memsize")
	if err != nil {
		return 0
	}
	return int64(n)
}
