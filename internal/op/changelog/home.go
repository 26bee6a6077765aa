package changelog

import "github.com/tridentd/tridentd/internal/base/value"

// KeyOfOutput implements plan.Rekeying. It returns the only key of the exchange: see Event.AddTo.
func (*Capture) KeyOfOutput([]byte) []byte { return value.AppendKeyInt(nil, 0) }
