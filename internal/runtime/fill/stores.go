package fill

import (
	"github.com/tridentd/tridentd/internal/base/stageport"
	"github.com/tridentd/tridentd/pebblestate"
)

// Stores has the operations on staged stores.
var Stores = stageport.Registered[*pebblestate.DB, *pebblestate.Snapshot, pebblestate.Migration, *pebblestate.SpillFile]()

// StagedState is a state of a staged store that its host takes over.
type StagedState = stageport.State[*pebblestate.DB]
