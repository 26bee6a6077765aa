package inbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/op/replica"
)

// A suspension begins and ends with a record of the table. So it belongs to a range of txids, and restarts, standbys and
// replays agree on it.

// mark is a pending record that suspends a table, or that ends its suspension.
type mark struct {
	offset     int64
	suspension *receiver.Suspension // nil if it ends
	loads      bool                 // the record begins a whole copy
}

// The callers of the methods of lane hold Inbox.mu.

func (l *lane) findMarks(p *part) {
	r := enc.NewReader(p.records)
	for offset := p.start; offset < p.end(); offset++ {
		record := r.Bytes()
		if s, ok := replica.SuspensionAfter(record); ok {
			l.marks = append(l.marks, mark{offset: offset, suspension: s, loads: rowchange.Op(record[0]) == rowchange.Load})
		}
	}
}

// continuesFrom reports whether the pending records from an offset on resume or suspend the table without loading it first.
func (l *lane) continuesFrom(offset int64) bool {
	first := slices.IndexFunc(l.marks, func(m mark) bool { return m.offset >= offset })
	return first >= 0 && !l.marks[first].loads
}

// suspensionAt returns the suspension that the records before an offset leave, or nil.
func (l *lane) suspensionAt(offset int64) *receiver.Suspension {
	for _, m := range slices.Backward(l.marks) {
		if m.offset < offset {
			return m.suspension
		}
	}
	return l.suspension
}

// logged returns the suspension at the last checkpoint, or nil.
func (l *lane) logged() *receiver.Suspension { return l.suspensionAt(l.whole) }

// mayBeSuspendedIn reports whether the table can be suspended at the end of a batch in flight.
func (l *lane) mayBeSuspendedIn(ranges []batch.Range) bool {
	for _, r := range ranges {
		if r.Partition == l.source.Partition() {
			return l.suspensionAt(r.End) != nil
		}
	}
	return l.suspension != nil || slices.ContainsFunc(l.marks, func(m mark) bool { return m.suspension != nil })
}

func (l *lane) commit(end int64) {
	l.committed = end
	l.suspension = l.suspensionAt(end)
	l.marks = slices.DeleteFunc(l.marks, func(m mark) bool { return m.offset < end })
}

func (w writer) Suspend(_ context.Context, tables map[string]receiver.Suspension) error {
	in := w.in
	defer in.cfg.Wake()
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closeTail()
	for table, l := range in.lanes {
		s, suspends := tables[l.source.Table.Source]
		old := l.logged()
		known := old != nil && l.whole > l.since && (*old == s || needsWholeCopy(old) && needsWholeCopy(&s))
		if suspends && !known {
			in.tail.add(table, replica.SuspendRecord(s))
			in.resync.abandon(l)
		}
	}
	in.closeTail()
	return nil
}

func needsWholeCopy(s *receiver.Suspension) bool { return !s.Faulty && !s.Waits && s.Range == "" }

// suspends reports whether a pending segment suspends a table. The caller holds in.mu.
func (in *Inbox) suspends(c *closed) bool {
	return slices.ContainsFunc(c.parts, func(p part) bool {
		l := in.byPart[p.partition]
		return l != nil && l.suspensionAt(p.end()) != nil && l.suspensionAt(p.start) != l.suspensionAt(p.end())
	})
}

// SuspensionAt returns why the table of a partition is suspended once batches have read up to an offset. It returns nil
// if it is not, or belongs to another inbox. The offset must not precede the committed one.
func (in *Inbox) SuspensionAt(p batch.Partition, offset int64) *receiver.Suspension {
	l := in.byPart[p]
	if l == nil {
		return nil
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	return l.suspensionAt(offset)
}

// Stale names the tables that are suspended without a fault once the next batches have committed the given ranges: those
// that these batches suspend, and those that are suspended already.
func (in *Inbox) Stale(ranges []batch.Range) (newly, still []string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, l := range in.lanes {
		if l.suspension == nil && len(l.marks) == 0 {
			continue
		}
		end := l.committed
		for _, r := range ranges {
			if r.Partition == l.source.Partition() {
				end = max(end, r.End)
			}
		}
		switch s := l.suspensionAt(end); {
		case s == nil || s.Faulty:
		case l.suspension == nil:
			newly = append(newly, l.source.State)
		default:
			still = append(still, l.source.State)
		}
	}
	return newly, still
}

// Suspended returns the tables that are suspended or about to be, by source.
func (in *Inbox) Suspended() map[string]receiver.Suspension {
	in.mu.Lock()
	defer in.mu.Unlock()
	all := map[string]receiver.Suspension{}
	for _, l := range in.lanes {
		if s := cmp.Or(l.logged(), l.suspension); s != nil {
			all[l.source.Table.Source] = *s
		}
	}
	return all
}

// HoldAfter is called when a batch with the given ranges has failed on its rows. If a table is suspended, the database
// may never have had those rows together. HoldAfter then holds the batches until no table is, and returns true.
func (in *Inbox) HoldAfter(ranges []batch.Range, failure error) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	suspended := slices.ContainsFunc(in.lanes, func(l *lane) bool {
		return !l.source.Table.Unread && (l.mayBeSuspendedIn(ranges) || l.logged() != nil)
	})
	if suspended {
		in.batchFailure = failure
	}
	return suspended
}

// holds reports whether a suspension keeps batches from running with a table at an offset. The caller holds in.mu.
func (in *Inbox) holds(l *lane, offset int64) bool {
	mayExplainFailure := in.batchFailure != nil && !l.source.Table.Unread
	return (l.essential || mayExplainFailure) && l.suspensionAt(offset) != nil
}

// waitsFor reports whether no batch can run until a table has been copied. The caller holds in.mu.
func (in *Inbox) waitsFor(l *lane) bool {
	return in.holds(l, l.whole) && (l.suspension != nil || in.batchFailure != nil) && l.committed > l.since
}

// holder returns a lane that all batches wait for, or nil. The caller holds in.mu.
func (in *Inbox) holder() *lane {
	if i := slices.IndexFunc(in.lanes, in.waitsFor); i >= 0 {
		return in.lanes[i]
	}
	return nil
}

// Holding reports whether all batches wait for a load, or for the end of a suspension.
func (in *Inbox) Holding() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.ContainsFunc(in.lanes, func(l *lane) bool { return l.committed <= l.since || in.waitsFor(l) })
}

// holdError says why the batches wait for a lane. The caller holds in.mu.
func (in *Inbox) holdError(l *lane) error {
	reason := "a sink cannot take back rows that it gets meanwhile"
	if in.batchFailure != nil {
		reason = "a batch has failed meanwhile: " + in.batchFailure.Error()
	}
	s := l.logged()
	return batch.NewError(batch.Transient, batch.CodeSuspended, "",
		fmt.Errorf("all batches wait while table %s is suspended (%s), because %s", l.source.Table.Source, s.Cause, reason), s.Remedy)
}

// FaultError returns the error for whatever needs a table that is suspended for a fault.
func FaultError(table string, s *receiver.Suspension) error {
	return batch.NewError(batch.Permanent, batch.CodeSuspended, "", errors.New("table "+table+" is suspended: "+s.Cause), s.Remedy)
}
