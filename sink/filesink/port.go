package filesink

import (
	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

type port = sinkport.Port

// abilities has the methods of a Sink that only the runtime calls.
type abilities struct{ sink *Sink }

// BatchDeadline implements capacity.Declarer.
func (abilities) BatchDeadline() capacity.Deadline { return capacity.None }
