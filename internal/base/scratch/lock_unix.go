//go:build !windows

package scratch

import (
	"errors"
	"os"
)

// discard removes and closes a locked file. It removes the file first, so that a process that takes the lock next can
// see that the file is gone.
func discard(f *os.File) error { return errors.Join(os.Remove(f.Name()), f.Close()) }
