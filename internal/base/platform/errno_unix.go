//go:build unix

package platform

import (
	"errors"
	"syscall"
)

// Errors that callers recognize with errors.Is. Windows has other numbers for them.
const (
	ErrAddressInUse      = syscall.EADDRINUSE
	ErrConnectionRefused = syscall.ECONNREFUSED
	ErrConnectionReset   = syscall.ECONNRESET
	ErrLocked            = syscall.EWOULDBLOCK // from TryLock
	ErrStoreLocked       = syscall.EAGAIN      // from Pebble's file lock
)

// IsDiskFull reports whether err means that the device or a quota is full.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// SyncsReadOnlyFiles reports whether a file that is open only for reading can be synced.
const SyncsReadOnlyFiles = true
