// Package private closes the directories of stores and savepoints to the other users of a machine, and writes secrets.
//
// Close changes only directories, because that protects everything below them, including the files that Pebble creates.
package private

import (
	"io/fs"
	"os"
)

const groupBits, otherBits fs.FileMode = 0o070, 0o007

// Mode returns the mode to give a directory. One that is open to everyone is left to its owner alone, because on some
// systems all users share a group. Any other mode has been chosen with a umask or with chmod, and stays.
func Mode(mode fs.FileMode) fs.FileMode {
	if mode&otherBits == 0 {
		return mode
	}
	return mode &^ (groupBits | otherBits)
}

// Close applies Mode to a directory that the process's user owns. It reports whether the directory exists and is still
// open to others, as when it is another user's or its file system has no modes.
func Close(dir string) (staysOpen bool) {
	info, err := os.Stat(dir)
	if err != nil || !info.IsDir() || Mode(info.Mode()) == info.Mode() {
		return false
	}
	return !isOurs(info) || os.Chmod(dir, Mode(info.Mode())) != nil
}
