package pebblestate

import (
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
)

// Exists reports whether dir holds a database whose creation was completed.
func Exists(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, formatName))
	return err == nil && info.Mode().IsRegular()
}

// Present reports whether dir holds a database, or the remains of one. Open distinguishes the two.
func Present(dir string) bool {
	exists, err := find(&Options{Dir: dir, FS: vfs.Default})
	return exists || batch.CodeOf(err) == batch.CodeStoreDamaged && isDir(dir)
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
