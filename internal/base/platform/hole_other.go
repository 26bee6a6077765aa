//go:build !linux

package platform

import "errors"

// PunchHole returns a range of an open file to the file system. It is only supported on Linux.
func PunchHole(uintptr, int64, int64) error { return errors.ErrUnsupported }
