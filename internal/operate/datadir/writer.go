package datadir

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate"
)

// HasWriter reports whether a process is known to have the store in dir open for writing. It does not wait.
func HasWriter(dir string) bool {
	if !pebblestate.Exists(dir) {
		return false
	}
	// LockDir fails at once if a writer holds the lock. The cancelled context keeps it from waiting for a reader.
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	lock, err := pebblestate.LockDir(ctx, dir)
	if err != nil {
		return batch.CodeOf(err) == batch.CodeStoreInUse
	}
	lock.Close() //nolint:errcheck // nothing was written
	return false
}
