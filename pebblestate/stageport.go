package pebblestate

import "github.com/tridentd/tridentd/internal/base/stageport"

type takenState = stageport.State[*DB]

func init() {
	stageport.Register(stageport.Operations[*DB, *Snapshot, Migration, *SpillFile]{
		OpenStaged:    openStaged,
		MigrateStaged: migrateStaged,
		NewWatch:      newWatch,
		NewFillFile:   newFillFile,
		StoreOf:       storeOf,
	})
}

// storeOf returns the store of a snapshot.
func storeOf(s *Snapshot) *DB { return s.db }
