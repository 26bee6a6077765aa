package deliver

import (
	"math"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// A recorded batch cannot change, so one that is too large for a target would time out forever. The output of a batch is
// therefore compared with what each target has managed, before the batch is recorded. Only the choice of ranges depends
// on this, and the ledger records those.
//
// The windows and timers that a batch's watermark releases are emitted by the next batch, which cannot shrink them. So
// they count as output of the batch that releases them, except for one window, which no smaller batch would divide.

// Unlimited is the result of Sizer.Limit while no target restricts the batches.
const Unlimited = math.MaxInt64

// inputGrowth limits a batch to a multiple of the previous one while its records yield few rows or none.
const inputGrowth = 8

// Sizer limits the records of batches to what the targets can take. It is safe for concurrent use.
type Sizer struct {
	program *compute.Program

	mu    sync.Mutex // guards the fields below; a leaf
	loads []*load
	// offeredAt is when the slots of a cluster last finished preparing a batch.
	offeredAt time.Time
	// released is the number of rows that the last admitted batch, releasedBy, has released.
	released   int64
	releasedBy batch.Txid
}

// load is what a Sizer knows about one target.
type load struct {
	name   string
	output func(*compute.Result) *sink.Output // it returns nil for no output
	meter  *capacity.Meter
	// latest is the last batch, if the target may restrict the next one. Otherwise it is zero.
	latest size
	// excess is the last batch that was too large, until accepted batches have taken enough of its rows.
	excess excess
	// share is the fraction of the released rows that reaches the target. It falls only by halves, because the first
	// timers of a backlog can be much fewer than those that follow.
	share float64
}

// size is the input of a batch, and its output for one target.
type size struct{ records, rows int64 }

// excess is a batch that was too large for a target.
type excess struct {
	records int64 // within the limit under which it was planned
	read    int64 // including those beyond that limit
	// left is what no accepted batch has taken yet. The next batches halve it, to find the records that yield the rows.
	left size
	// triedOne says that a batch with a single record has been planned since the first attempt.
	triedOne bool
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
	deadline := capacity.DeadlineOf(t.Sink)
	if deadline == capacity.None {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loads = append(s.loads, &load{name: t.name, output: output, meter: capacity.NewMeter(deadline), share: 1})
}

// Limit returns the most records that the batch with a txid should have, or Unlimited.
func (s *Sizer) Limit(txid batch.Txid) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := int64(Unlimited)
	for _, l := range s.loads {
		if l.latest.records == 0 {
			continue
		}
		rows := float64(l.meter.RowsFor(txid))
		records := float64(l.latest.records)
		fitting := rows * records / float64(max(l.latest.rows, 1))
		limit = min(limit, int64(max(min(fitting, inputGrowth*max(records, rows)), 1)))
		if left := l.excess.left.records; left > 0 {
			limit = min(limit, max(left/2, 1))
		}
	}
	return limit
}

// Rows returns the number of rows that suits the slowest target, or Unlimited.
func (s *Sizer) Rows() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows := int64(Unlimited)
	for _, l := range s.loads {
		rows = min(rows, l.meter.Rows())
	}
	return rows
}

// Admit learns from a processed batch, and reports whether it may be delivered. Otherwise the caller must plan it again,
// under a Limit that is at most half as high. planned is the Limit of this attempt. A batch that is fixed is always
// admitted.
func (s *Sizer) Admit(res *compute.Result, planned int64, fixed bool) bool {
	return s.admit(res, s.program.Released, planned, fixed)
}

// admit is Admit with a function that estimates the rows that a batch releases.
func (s *Sizer) admit(res *compute.Result, releases func(*compute.Result) compute.Release, planned int64, fixed bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.loads) == 0 {
		return true
	}
	released := releases(res)
	var due int64 // the rows that the previous batch has released
	if s.releasedBy+1 == res.Job.Txid {
		due = s.released
	}
	admitted := true
	for _, l := range s.loads {
		found := size{records: res.Counts.Read}
		out := l.output(res)
		if out != nil {
			found.rows = out.Count
		}
		if due > 0 {
			seen := float64(found.rows) / float64(due)
			l.share = min(max(seen, l.share/2), 1)
		}
		if found.records == 0 {
			continue
		}
		if found.rows > 0 {
			l.meter.Combining = found.rows < found.records && !s.comesFromSource(out)
		}
		divisible := released.Rows - released.Indivisible
		found.rows = max(found.rows, int64(l.share*float64(divisible)))
		mostlyReleased := 2*l.share*float64(max(released.Rows, due)) >= float64(found.rows)
		if !l.admit(found, planned, fixed, mostlyReleased) {
			admitted = false
		}
	}
	if admitted {
		s.released = released.Rows
		s.releasedBy = res.Job.Txid
	}
	return admitted
}

// comesFromSource reports whether an output has passed no stateful operator, which alone could combine records.
func (s *Sizer) comesFromSource(out *sink.Output) bool {
	if len(out.Parts) == 0 {
		return false
	}
	_, isSource := s.program.SourceAt[out.Parts[len(out.Parts)-1].Partition.Source]
	return isSource
}

// admit reports whether a batch suits the target, or cannot be made to. mostlyReleased says that windows or timers
// explain its rows.
func (l *load) admit(found size, planned int64, fixed, mostlyReleased bool) bool {
	excessive := l.meter.IsExcessive(found.rows)
	if excessive && !fixed && l.shrink(found, planned, mostlyReleased) {
		return false
	}
	left := &l.excess.left
	left.records -= found.records
	left.rows -= found.rows
	if left.records <= 0 || !l.meter.IsExcessive(left.rows) {
		l.excess = excess{}
	}
	l.latest = size{}
	nearLimit := found.records >= planned/2 || found.rows >= l.meter.Rows()/2
	if nearLimit && !excessive {
		l.latest = found
	}
	return true
}

// shrink lowers the limit for the next attempt at a batch. It reports false if fewer records cannot yield fewer rows.
func (l *load) shrink(found size, planned int64, mostlyReleased bool) bool {
	// Ranges can exceed their limit, as to complete a source transaction. The limit must fall nevertheless, so that a
	// batch that cannot shrink is admitted in the end.
	limited := size{records: min(found.records, planned), rows: found.rows}
	before := l.excess
	hasTried := 2*limited.records <= before.records
	asManyRows := found.rows >= before.left.rows-before.left.rows/10
	inVain := hasTried && asManyRows && found.rows > limited.records
	indivisible := mostlyReleased || found.records >= before.read
	if limited.records <= 1 || inVain && indivisible {
		return false
	}
	l.latest = limited
	l.excess = excess{records: limited.records, read: found.records, left: limited, triedOne: before.triedOne}
	// The rows come from a few of the records, or from none, as in the first batch of a new sink. In the latter case, a
	// single record ends the search at once.
	if inVain && !before.triedOne {
		l.latest.records = 1
		l.excess.triedOne = true
	}
	return true
}

// note records the outcome of a transaction.
func (s *Sizer) note(tx *transaction, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.loads {
		for _, d := range tx.deliveries {
			if d.name == l.name {
				l.note(d.out.Count, tx.took, err)
			}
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
			l.note(out.Count, took, err)
		}
	}
}

func (l *load) note(rows int64, took time.Duration, err error) {
	switch code := batch.CodeOf(err); {
	case err == nil:
		l.meter.Delivered(rows, took)
	case code == batch.CodeTimeout, code == batch.CodeUnavailable:
		l.meter.Failed()
	}
}
