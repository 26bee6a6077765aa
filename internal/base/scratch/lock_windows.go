package scratch

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// discard closes and removes a locked file. Windows does not remove a file that is open, so it is closed first. For the
// same reason it cannot be removed from under another process that has opened it meanwhile; a later Sweep removes it.
func discard(f *os.File) error {
	if err := f.Close(); err != nil {
		return err
	}
	err := os.Remove(f.Name())
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		return nil
	}
	return err
}
