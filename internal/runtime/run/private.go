package run

import (
	"path/filepath"

	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/private"
	"github.com/tridentd/tridentd/pebblestate"
)

// closeCopies closes the copies of a store that are next to its directory to other users. They may have been created
// with an open mode, and a run has no other reason to visit them.
func closeCopies(dir, pipeline string) {
	private.Close(filepath.Join(filepath.Dir(dir), names.Savepoints, pipeline))
	replaced, _ := pebblestate.Aside(dir) // checkAside reports the error if it matters
	for _, path := range replaced {
		private.Close(path)
	}
}
