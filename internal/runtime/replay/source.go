package replay

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/memsource"
)

// source reads recorded ranges of an emitter and plans none.
type source struct {
	emitter.Emitter
	starts []batch.Position // the first position of each partition that joins in a replayed batch
}

// open returns an emitter that rereads the recorded ranges of a source. It implements exec.Overrides.Sources.
func (r *run) open(id string) (emitter.Emitter, error) {
	i := slices.IndexFunc(r.plan.Sources, func(s *plan.Source) bool { return s.ID == id })
	if i < 0 {
		panic(fmt.Sprintf("replay: no source %q in the plan", id))
	}
	if slices.Contains(r.skippedSources, id) { // its server or its topic may be gone
		return &source{Emitter: memsource.New(id).Open()}, nil
	}
	env := plan.Env{Logger: r.o.Logger.With("source", id), Buffer: r.memory.Fetched / int64(len(r.plan.Sources))}
	em, err := inbox.OpenForReading(r.plan.Sources[i], env, r.o.Store.Snapshot)
	if err != nil {
		return nil, err
	}
	return &source{Emitter: em, starts: slices.Clone(r.outline.starts[id])}, nil
}

// hasJoined reports whether a partition of the source joins in one of the replayed batches.
func (r *run) hasJoined(source string) bool { return len(r.outline.starts[source]) > 0 }

// Open does not validate the input against the original store's positions. Each range is compared with its recording
// instead, so that the changed range is named and earlier ones can be replayed. The ledger supplies the start offsets.
func (s *source) Open(ctx context.Context, replayed []batch.Position, _ bool) ([]batch.Position, error) {
	if _, err := s.Emitter.Open(ctx, nil, false); err != nil {
		return nil, err
	}
	isReplayed := make(map[batch.Partition]bool, len(replayed))
	for _, p := range replayed {
		isReplayed[p.Partition] = true
	}
	return slices.DeleteFunc(s.starts, func(p batch.Position) bool { return isReplayed[p.Partition] }), nil
}

func (s *source) Discovered() []batch.Position { return nil }
func (s *source) Admit([]batch.Position)       {}
