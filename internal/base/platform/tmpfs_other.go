//go:build !linux

package platform

// InMemory reports whether an open file is known to be on a file system that is held in memory.
func InMemory(uintptr) bool { return false }
