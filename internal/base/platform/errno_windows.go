package platform

import (
	"errors"

	"golang.org/x/sys/windows"
)

// Errors that callers recognize with errors.Is. The constants of package syscall compile on Windows but never match.
const (
	ErrAddressInUse      = windows.WSAEADDRINUSE
	ErrConnectionRefused = windows.WSAECONNREFUSED
	ErrConnectionReset   = windows.WSAECONNRESET
	ErrLocked            = windows.ERROR_LOCK_VIOLATION    // from TryLock
	ErrStoreLocked       = windows.ERROR_SHARING_VIOLATION // from Pebble's file lock
)

// IsDiskFull reports whether err means that the device or a quota is full.
func IsDiskFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL) ||
		errors.Is(err, windows.ERROR_DISK_QUOTA_EXCEEDED)
}

// SyncsReadOnlyFiles reports whether a file that is open only for reading can be synced.
const SyncsReadOnlyFiles = false
