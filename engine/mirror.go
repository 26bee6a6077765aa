package engine

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/txstate"
)

// MirroredSource is a source whose committed positions are shown elsewhere, too: in a Kafka group.
type MirroredSource interface {
	emitter.Source
	// Mirror makes the mirror of one run; nil if there is to be none. It contacts nobody.
	Mirror(pipeline, id string, env emitter.Env) (txstate.Mirror, error)
	// Mirrored names what the mirror writes, in words for people. Two sources of a pipeline can't write the same.
	Mirrored(pipeline string) []string
}

// ExportedSource is a source whose committed positions can be written elsewhere on purpose.
type ExportedSource interface {
	emitter.Source
	// Exporter makes what writes them to the named place (a Kafka group), or to the source's own if there is no name. It is a
	// txstate.Exporting, and contacts nobody yet.
	Exporter(pipeline, id, place string, env emitter.Env) (txstate.Mirror, error)
}

// checkMirrored reports the first thing that two sources would write.
func checkMirrored(sources []*sourceDef) error {
	owner := map[string]string{}
	for _, s := range sources {
		for _, what := range s.plan.Mirrored {
			if other, ok := owner[what]; ok {
				return batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
					fmt.Errorf("sources %s and %s would both write %s", other, s.plan.ID, what), "give one of them a group of its own, or none")
			}
			owner[what] = s.plan.ID
		}
	}
	return nil
}
