package sqlsink

import (
	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

type port = sinkport.Port

// abilities has the methods of a Sink that only the runtime calls.
type abilities struct{ *Sink }

var (
	_ sinkport.Formed      = abilities{}
	_ sinkport.Rekeyer     = abilities{}
	_ sinkport.Rehearser   = abilities{}
	_ sinkport.Readable    = abilities{}
	_ sinkport.Typed       = abilities{}
	_ sinkport.Locator     = abilities{}
	_ sinkport.LockLimiter = abilities{}
	_ sinkport.Joiner      = abilities{}
)

// BatchDeadline implements capacity.Declarer.
func (abilities) BatchDeadline() capacity.Deadline { return capacity.OfEachStep }
