package pebblestate

import (
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/internal/base/private"
)

// closeToOthers keeps the other users of the machine out of a store's directory. If that is another user's, such as the
// root of a mounted volume, it closes the directories in it that hold rows.
func closeToOthers(fsys vfs.FS, dir string) {
	if vfs.Root(fsys) != vfs.Default {
		return
	}
	if staysOpen := private.Close(dir); staysOpen {
		private.Close(filepath.Join(dir, dbName))
		private.Close(filepath.Join(dir, BasesDir))
	}
}
