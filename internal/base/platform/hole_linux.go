package platform

import "golang.org/x/sys/unix"

// PunchHole returns a range of an open file to the file system. The range then reads as zeros.
func PunchHole(fd uintptr, offset, size int64) error {
	return unix.Fallocate(int(fd), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, size)
}
