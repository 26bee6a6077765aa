package platform

import "golang.org/x/sys/unix"

// InMemory reports whether an open file is known to be on a file system that is held in memory.
func InMemory(fd uintptr) bool {
	var fs unix.Statfs_t
	return unix.Fstatfs(int(fd), &fs) == nil && fs.Type == unix.TMPFS_MAGIC
}
