//go:build unix && !linux && !darwin

package platform

import "errors"

// Exchange returns errors.ErrUnsupported.
func Exchange(_, _ string) error { return errors.ErrUnsupported }

// DiskSpace returns errors.ErrUnsupported.
func DiskSpace(string) (free, size uint64, err error) { return 0, 0, errors.ErrUnsupported }

// TotalMemory returns 0, for unknown.
func TotalMemory() int64 { return 0 }
