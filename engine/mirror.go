package engine

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/txstate"
)

// MirroredSource is a source whose committed positions are also published elsewhere, such as in a Kafka consumer group.
type MirroredSource interface {
	emitter.Source
	// Mirror returns the mirror for one run, or nil if there is none. It does no I/O.
	Mirror(pipeline, id string, env emitter.Env) (txstate.Mirror, error)
	// Mirrored describes what the mirror writes to. No two sources of a pipeline may write to the same thing.
	Mirrored(pipeline string) []string
}

// ExportedSource is a source whose committed positions can be exported on request.
type ExportedSource interface {
	emitter.Source
	// Exporter returns a txstate.Exporting that writes to place, such as a Kafka group. If place is empty, it writes
	// where the source's mirror does. It does no I/O.
	Exporter(pipeline, id, place string, env emitter.Env) (txstate.Mirror, error)
}

// checkMirrored returns an error if the mirrors of two sources would write to the same destination.
func checkMirrored(sources []*sourceDef) error {
	owner := map[string]string{}
	for _, s := range sources {
		for _, what := range s.plan.Mirrored {
			if other, ok := owner[what]; ok {
				return batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
					fmt.Errorf("sources %s and %s would both write %s", other, s.plan.ID, what), "set a different group, or no group, for one of them")
			}
			owner[what] = s.plan.ID
		}
	}
	return nil
}
