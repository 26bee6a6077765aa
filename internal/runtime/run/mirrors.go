package run

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// mirrors are the external copies of the committed positions in one term: those of the sources in their order, then
// the record in ZooKeeper. They may lag behind the store but never lead it (see committer). The slice is immutable.
type mirrors []txstate.Mirror

// openMirrors creates the plan's mirrors, under the lease if there is one. It does no I/O.
func openMirrors(ctx context.Context, p *plan.Plan, lease txstate.Lease, log hclog.Logger) (mirrors, error) {
	var ms mirrors
	for _, s := range p.Sources {
		if s.Mirror == nil {
			continue
		}
		m, err := s.Mirror(plan.Env{Logger: log.With("source", s.ID)})
		if err != nil {
			ms.close(ctx, log)
			return nil, err
		}
		if m != nil {
			ms = append(ms, m)
		}
	}
	if k := p.Coordination; k != nil && k.Record != nil {
		m, err := k.Record(plan.Env{Logger: log})
		if err != nil {
			ms.close(ctx, log)
			return nil, err
		}
		ms = append(ms, m)
	}
	if lease != nil {
		for m := range only[txstate.Leased](ms) {
			m.Under(lease)
		}
	}
	return ms, nil
}

// only iterates over the mirrors that implement the optional interface T.
func only[T any](ms mirrors) iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, m := range ms {
			if t, ok := m.(T); ok && !yield(t) {
				return
			}
		}
	}
}

// close flushes and closes the mirrors. A failure is only logged, because the next run repairs the mirror.
func (ms mirrors) close(ctx context.Context, log hclog.Logger) {
	var wg sync.WaitGroup
	for _, m := range ms {
		wg.Go(func() {
			if err := m.Close(ctx); err != nil {
				log.Warn("a mirror of the committed offsets is not up to date", "error", err)
			}
		})
	}
	wg.Wait()
}

func (ms mirrors) status() []MirrorStatus {
	var all []MirrorStatus
	for _, m := range ms {
		all = append(all, MirrorStatus{Name: m.Name(), MirrorStatus: m.Status()})
	}
	return all
}

// addFailures returns the sum of earlier failure counts and those of the given mirrors. It modifies neither.
func addFailures(before []MirrorFailures, now []MirrorStatus) []MirrorFailures {
	all := slices.Clone(before)
	for i := range now {
		m := &now[i]
		at := slices.IndexFunc(all, func(f MirrorFailures) bool { return f.Name == m.Name })
		if at < 0 {
			at = len(all)
			all = append(all, MirrorFailures{Name: m.Name})
		}
		sum := map[batch.Code]int64{}
		maps.Copy(sum, all[at].Failures)
		for code, n := range m.Failures { // order: a sum
			sum[code] += n
		}
		all[at].Failures = sum
	}
	return all
}
