package inbox

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/stageport"
	"github.com/tridentd/tridentd/pebblestate"
)

var stores = stageport.Registered[*pebblestate.DB, *pebblestate.Snapshot, pebblestate.Migration, *pebblestate.SpillFile]()

// scratchFile is a temporary file that a receiver can do without, so it fails before the store does. It leaves as much
// space as it takes, because its content is written to the store before it is removed.
type scratchFile struct {
	spill.File
	db   *pebblestate.DB
	size int64
}

func newScratchFile(db *pebblestate.DB) (spill.File, error) {
	file, err := stores.NewFillFile(db)
	if err != nil {
		return nil, err
	}
	return &scratchFile{File: file, db: db}, nil
}

func (f *scratchFile) Write(b []byte) (int, error) {
	f.size += int64(len(b))
	if free := stores.FreeBytes(f.db); free >= 0 && free-int64(len(b)) < f.size {
		return 0, fmt.Errorf("the data directory has too little space for a temporary file of %d bytes", f.size)
	}
	return f.File.Write(b)
}
