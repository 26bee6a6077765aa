package gen

import (
	"context"

	"github.com/tridentd/tridentd/emitter"
)

var _ emitter.Distributed = (*Emitter)(nil)

// PlanOnly implements emitter.Distributed. It changes nothing, because planning keeps no records.
func (e *Emitter) PlanOnly() {}

// OpenReader implements emitter.Distributed. A record depends only on the seed, the partition and the offset.
func (e *Emitter) OpenReader(context.Context) error { return nil }
