package deliver

import (
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// Sizer limits the records of batches, so that deliveries stay short. Only the choice of ranges depends on it, and the
// ledger records those. It is safe for concurrent use.
type Sizer struct {
	program *compute.Program

	mu    sync.Mutex // guards the fields below; a leaf
	loads []load
	// offeredAt is when the slots of a cluster last finished preparing a batch.
	offeredAt time.Time
}

// load is what a Sizer knows about one target.
type load struct {
	name    string
	output  func(*compute.Result) *sink.Output // it returns nil for no output
	batches *capacity.Batches
}

// measureAll adds the open targets to the sizer.
func (c *Targets) measureAll() {
	for i, t := range c.sinks {
		c.sizer.add(t, func(res *compute.Result) *sink.Output { return res.Outputs[i] })
	}
	for i, t := range c.outside {
		c.sizer.add(&t.target, func(res *compute.Result) *sink.Output { return res.Changes[i] })
	}
}

func (s *Sizer) add(t *target, output func(*compute.Result) *sink.Output) {
	if capacity.DeadlineOf(t.Sink) == capacity.None {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loads = append(s.loads, load{name: t.name, output: output, batches: capacity.ForSink(t.Sink)})
}

// remove makes the size of batches independent of a target.
func (s *Sizer) remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loads = slices.DeleteFunc(s.loads, func(l load) bool { return l.name == name })
}

// Limit returns the most records that the next batch should have, or capacity.Unlimited.
func (s *Sizer) Limit() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := int64(capacity.Unlimited)
	for _, l := range s.loads {
		limit = min(limit, l.batches.Limit())
	}
	return limit
}

// note records the outcome of a transaction.
func (s *Sizer) note(tx *transaction, res *compute.Result, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.loads {
		for _, d := range tx.deliveries {
			if d.name == l.name && d.out.Count > 0 {
				s.learn(l, res, d.out, tx.took, err)
			}
		}
	}
}

// noteSpared lets the batches grow for the targets that a batch has had no rows for.
func (s *Sizer) noteSpared(res *compute.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.loads {
		if out := l.output(res); out == nil || out.Count == 0 {
			l.batches.Spared(res.Counts.Read)
		}
	}
}

// NoteOffer records the outcome of the step in which the slots of a cluster prepare their output of a batch. They take
// the batches in order, so the wait for the previous one does not count.
func (s *Sizer) NoteOffer(res *compute.Result, began, ended time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	took := min(ended.Sub(began), ended.Sub(s.offeredAt))
	s.offeredAt = ended
	for _, l := range s.loads {
		if out := l.output(res); out != nil && bySlots(out) {
			s.learn(l, res, out, took, err)
		}
	}
}

func (s *Sizer) learn(l load, res *compute.Result, out *sink.Output, took time.Duration, err error) {
	switch code := batch.CodeOf(err); {
	case err == nil:
		l.batches.Delivered(res.Counts.Read, took, out.Count < res.Counts.Read && !s.comesFromSource(out))
	case code == batch.CodeTimeout, code == batch.CodeUnavailable:
		l.batches.Failed()
	}
}

// comesFromSource reports whether an output has passed no stateful operator, which alone could combine records.
func (s *Sizer) comesFromSource(out *sink.Output) bool {
	if len(out.Parts) == 0 {
		return false
	}
	_, isSource := s.program.SourceAt[out.Parts[len(out.Parts)-1].Partition.Source]
	return isSource
}
