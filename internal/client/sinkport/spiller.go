package sinkport

import "github.com/tridentd/tridentd/internal/base/spill"

// Spiller is a sink that needs temporary files. Those belong on the device of the store, because the system's temporary
// directory may be small or in memory.
type Spiller interface {
	// SpillTo is called before Claim. create may be called until the sink is closed.
	SpillTo(create func() (spill.File, error))
}
