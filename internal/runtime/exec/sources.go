package exec

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/pace"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
)

// sources owns the open emitters and merges their ready signals. The list is fixed once Open has returned.
type sources struct {
	emitters []emitter.Emitter // indexed like Plan.Sources
	inboxes  inboxes           // for the sources that have a receiver
	posts    []*inbox.Posts    // those of emitters that take posted records
	// misses counts, for each source, the plannings that have found nothing since it last signalled or had a range.
	misses []atomic.Int32
	// unheeded has, for each source, the time of its first signal since planning last visited it, or 0.
	unheeded []atomic.Int64
	// queries has the query of each source whose clock is held, or nil. Only planning uses it.
	queries []*endsQuery
	ready   chan struct{}
	pacer   *pace.Pacer

	open       context.Context // done when close begins
	stop       context.CancelFunc
	background sync.WaitGroup // the goroutines that end with open
}

// RestAfter is the number of misses after which the planner skips a source until it signals, so that tables which
// rarely change add nothing to the cost of a batch. A source that often changes is still polled, so its data gets into
// the next batch without waiting for the goroutine that forwards its signal. It is exported for tests.
const RestAfter = 64

func newSources(n int, pacer *pace.Pacer) *sources {
	s := &sources{misses: make([]atomic.Int32, n), ready: make(chan struct{}, 1), pacer: pacer}
	s.unheeded = make([]atomic.Int64, n)
	s.queries = make([]*endsQuery, n)
	s.open, s.stop = context.WithCancel(context.Background())
	return s
}

// add takes ownership of an open emitter.
func (s *sources) add(em emitter.Emitter) {
	misses, unheeded := &s.misses[len(s.emitters)], &s.unheeded[len(s.emitters)]
	s.emitters = append(s.emitters, em)
	s.background.Go(func() {
		for {
			select {
			case <-em.Ready():
				// clock: it only bounds the staleness
				unheeded.CompareAndSwap(0, time.Now().UnixNano()) //nolint:forbidigo // staleness is in real time, unlike Config.Now
				misses.Store(0)
				s.signalInput()
			case <-s.open.Done():
				return
			}
		}
	})
}

// appendAwake appends the indexes of the sources that planning must visit.
func (s *sources) appendAwake(dst []int) []int {
	for i := range s.emitters {
		if s.misses[i].Load() < RestAfter {
			dst = append(dst, i)
		}
	}
	return dst
}

// wakeAll makes planning visit every source.
func (s *sources) wakeAll() {
	for i := range s.misses {
		s.misses[i].Store(0)
	}
}

// signal asks the runner to call Plan at once.
func (s *sources) signal() {
	s.signalInput()
	s.pacer.Hurry()
}

// signalInput asks the runner to call Plan when the pacer admits new input.
func (s *sources) signalInput() {
	select {
	case s.ready <- struct{}{}:
	default:
	}
}

// read is a compute.RangeReader.
func (s *sources) read(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error {
	return s.emitters[source].Read(ctx, r, yield)
}

// ack notifies the emitters of a committed batch. sourceAt has the index of each source.
func (s *sources) ack(b *batch.Batch, sourceAt map[string]int) {
	for _, in := range s.inboxes {
		in.Committed(b.Ranges)
	}
	bySource := map[int][]batch.Range{}
	for _, r := range b.Ranges {
		i := sourceAt[r.Source]
		bySource[i] = append(bySource[i], r)
	}
	for i, ranges := range bySource { // order: the sources are independent
		s.emitters[i].Ack(b.Txid, ranges)
		s.misses[i].Store(0)
	}
}

// ends queries all sources. live leaves out the records that are still being written.
func (s *sources) ends(ctx context.Context, live bool) (map[batch.Partition]int64, error) {
	all := make(map[batch.Partition]int64, len(s.emitters))
	for _, in := range s.inboxes {
		ends, err := in.Ends(ctx)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, ends)
	}
	for _, em := range s.emitters {
		ends, err := endsOf(ctx, em, live)
		if err != nil {
			return nil, fmt.Errorf("source %s: fetching its end offsets: %w", em.ID(), err)
		}
		maps.Copy(all, ends)
	}
	return all, nil
}

func endsOf(ctx context.Context, em emitter.Emitter, live bool) (map[batch.Partition]int64, error) {
	if growing, ok := em.(emitter.Growing); ok && live {
		return growing.LiveEnds(ctx)
	}
	return em.Ends(ctx)
}

func (s *sources) close(ctx context.Context) error {
	s.stop()
	s.background.Wait()
	var errs []error
	for _, in := range s.inboxes {
		errs = append(errs, in.Close(ctx))
	}
	for _, em := range s.emitters {
		errs = append(errs, em.Close(ctx))
	}
	return errors.Join(errs...)
}

// ListedAt returns the latest time, up to now, at which a source's status listed every partition that the source had
// discovered. source is its index. The time can be in the past, because a source may be resting, and
// because only planning admits new partitions, and planning may be paused.
func (x *Executor) ListedAt(source int, now time.Time) time.Time {
	now = x.sources.pacer.FetchedAt(now)
	if at := x.sources.unheeded[source].Load(); at != 0 && at < now.UnixNano() {
		return time.Unix(0, at)
	}
	return now
}
