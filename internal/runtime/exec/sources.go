package exec

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// sources owns the open emitters and merges their ready signals. The list is fixed once Open has returned.
type sources struct {
	emitters []emitter.Emitter // as Plan.Sources
	inboxes  inboxes           // of those that are received
	ready    chan struct{}
	closing  chan struct{}
	stop     func() // closes closing, once
	pumps    sync.WaitGroup
}

func newSources() *sources {
	s := &sources{ready: make(chan struct{}, 1), closing: make(chan struct{})}
	s.stop = sync.OnceFunc(func() { close(s.closing) })
	return s
}

// add takes ownership of an open emitter.
func (s *sources) add(em emitter.Emitter) {
	s.emitters = append(s.emitters, em)
	s.pumps.Go(func() {
		for {
			select {
			case <-em.Ready():
				s.signal()
			case <-s.closing:
				return
			}
		}
	})
}

// signal asks the runner to call Plan.
func (s *sources) signal() {
	select {
	case s.ready <- struct{}{}:
	default:
	}
}

// read is a compute.RangeReader.
func (s *sources) read(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error {
	return s.emitters[source].Read(ctx, r, yield)
}

// ack notifies the emitters of a committed batch.
func (s *sources) ack(b *batch.Batch) {
	for _, in := range s.inboxes {
		in.Committed(b.Ranges)
	}
	for _, em := range s.emitters {
		var ranges []batch.Range
		for _, r := range b.Ranges {
			if r.Source == em.ID() {
				ranges = append(ranges, r)
			}
		}
		if ranges != nil {
			em.Ack(b.Txid, ranges)
		}
	}
}

func (s *sources) ends(ctx context.Context) (map[batch.Partition]int64, error) {
	all := map[batch.Partition]int64{}
	for _, in := range s.inboxes {
		ends, err := in.Ends(ctx)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, ends)
	}
	for _, em := range s.emitters {
		ends, err := em.Ends(ctx)
		if err != nil {
			return nil, fmt.Errorf("source %s: fetching its end offsets: %w", em.ID(), err)
		}
		maps.Copy(all, ends)
	}
	return all, nil
}

func (s *sources) close(ctx context.Context) error {
	s.stop()
	s.pumps.Wait()
	var errs []error
	for _, in := range s.inboxes {
		errs = append(errs, in.Close(ctx))
	}
	for _, em := range s.emitters {
		errs = append(errs, em.Close(ctx))
	}
	return errors.Join(errs...)
}
