package server

import "golang.org/x/sys/windows"

// Winsock has its own error numbers. The constants of package syscall compile on Windows but never match them.
const (
	errAddressInUse      = windows.WSAEADDRINUSE
	errConnectionRefused = windows.WSAECONNREFUSED
)
