package pebblestate

import "github.com/tridentd/tridentd/internal/base/stageport"

type takenState = stageport.State[*DB]

func init() {
	stageport.Register(stageport.Operations[*DB, *Snapshot, Migration, *SpillFile]{
		OpenStaged:    openStaged,
		MigrateStaged: migrateStaged,
		MigratePlaced: migratePlaced,
		NewWatch:      newWatch,
		CollectKeys:   collectKeys,
		NewFillFile:   newFillFile,
		FreeBytes:     freeBytes,
		StoreOf:       storeOf,
		PlanOf:        planOf,
		ReadShard:     readShard,
		NewKeyReader:  newKeyReader,
		ReadSlots:     readSlots,
		DiskUsage:     diskUsage,
		SinkNote:      sinkNote,
		SetSinkNote:   setSinkNote,
		Reclaim:       reclaim,

		CheckpointPlaced: checkpointPlaced,
		MakeBaseInSteps:  makeBaseInSteps,
	})
}

// freeBytes returns how much more may be written to the store's device, or -1 if that is unknown.
func freeBytes(db *DB) int64 {
	usage, err := db.opts.FS.GetDiskUsage(db.opts.Dir)
	if err != nil {
		return -1
	}
	return max(int64(usage.AvailBytes)-max(db.opts.MinFreeBytes, 0), 0)
}

// storeOf returns the store of a snapshot.
func storeOf(s *Snapshot) *DB { return s.db }

// planOf returns the fields of the Plan that the states of a snapshot belong to. They are zero if none has been set.
func planOf(s *Snapshot) (sum uint64, definition []byte, _ error) {
	p, _, err := s.db.planAt(s.v)
	return p.Sum, p.Definition, err
}
