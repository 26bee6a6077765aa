package run

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/reuse"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// A hot standby has no source open. To catch up, it queries the sources' servers for their end offsets, and waits until
// it has followed the journal to those offsets. This lets a client read its own writes through a load balancer.

// follows reports whether the process is a standby with a journal.
func (f *freshness) follows() bool {
	c := f.s.health.get()
	return c.role == Standby && !c.ended && f.s.member == nil && f.s.cfg.Plan.Journal != nil
}

// queryAsStandby returns the end offsets of the sources that are in both this process's plan and the stored definition.
// During a rollout, this process may have sources that the leader lacks.
func (f *freshness) queryAsStandby(ctx context.Context) (map[batch.Partition]int64, error) {
	ctx = reuse.NewContext(ctx, &f.s.conns)
	stored, err := read(f.s.store, func(db *pebblestate.DB) (plan.Definition, error) {
		p, known, err := db.Plan(ctx)
		if err != nil {
			return plan.Definition{}, err
		}
		if !known {
			return plan.Definition{}, errNoSources
		}
		return definition.Decode(p.Definition)
	})
	if err != nil {
		return nil, err
	}
	var received plan.Computation
	var surveyed []*plan.Source
	for _, s := range f.s.Plan().Sources {
		switch {
		case !slices.ContainsFunc(stored.Sources, func(p plan.Part) bool { return p.Name == s.ID }):
		case s.Received != nil:
			received.Sources = append(received.Sources, s)
		case s.Survey != nil:
			surveyed = append(surveyed, s)
		default:
			return nil, errNoSources
		}
	}
	ends, err := f.surveyEnds(ctx, surveyed)
	if err != nil {
		return nil, err
	}
	for _, sources := range received.ReceivedByServer() {
		server, ok := sources[0].Server.(receiver.Marker)
		if !ok {
			return nil, errNoSources
		}
		more, err := inbox.AskEnds(ctx, server, sources, f.s.store.current)
		if err != nil {
			return nil, f.s.store.Explain(err)
		}
		maps.Copy(ends, more)
	}
	return ends, nil
}

// surveyEnds returns the ends of the partitions that have records which the store lacks.
func (f *freshness) surveyEnds(ctx context.Context, sources []*plan.Source) (map[batch.Partition]int64, error) {
	head, err := f.s.store.Positions(ctx)
	if err != nil {
		return nil, err
	}
	db, err := f.s.store.current()
	if err != nil {
		return nil, err
	}
	// A source needs the archive to number its partitions as the leader does.
	ctx = archive.NewContext(ctx, archive.Link{Reader: func() archive.Reader { return db.Store().(archive.Reader) }})
	ends, committed := map[batch.Partition]int64{}, nextOffsets(head.Positions)
	for _, source := range exec.Survey(ctx, sources, head.Positions, emitter.SurveyQuery{}) {
		if source.Err != nil {
			return nil, source.Err
		}
		for _, part := range source.Parts {
			if part.Err != nil {
				return nil, part.Err
			}
			next, known := committed[part.Partition]
			if !known {
				next = part.Begin
			}
			if next < part.End {
				ends[part.Partition] = part.End
			}
		}
	}
	return ends, nil
}

// hasFollowed reports whether the store of a standby or a worker has reached all the given end offsets.
func (f *freshness) hasFollowed(ctx context.Context, ends map[batch.Partition]int64) (bool, error) {
	head, err := f.s.store.Positions(ctx)
	if err != nil {
		return false, err
	}
	committed := nextOffsets(head.Positions)
	for partition, end := range ends { // order: all must be reached
		next, isCurrent := committed[partition]
		if !isCurrent { // its file may have been read and deleted meanwhile
			if next, err = f.s.store.archivedOffset(ctx, partition); err != nil {
				return false, err
			}
		}
		if next < end {
			return false, nil
		}
	}
	return true, nil
}

func nextOffsets(positions []txstate.SavedPosition) map[batch.Partition]int64 {
	next := make(map[batch.Partition]int64, len(positions))
	for _, p := range positions {
		next[p.Partition] = p.Next
	}
	return next
}
