package inbox

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// findMarks notes the records of a part that begin or end a suspension in the lane's lifecycle.Table. The caller holds
// Inbox.mu.
func (l *lane) findMarks(p *part) {
	r := enc.NewReader(p.records)
	for offset := p.start; offset < p.end(); offset++ {
		record := r.Bytes()
		if s, ok := replica.SuspensionAfter(record); ok {
			l.Log(lifecycle.Mark{Offset: offset, Suspension: s, Loads: rowchange.Op(record[0]) == rowchange.Load})
		}
	}
}

func (w writer) Suspend(_ context.Context, tables map[string]receiver.Suspension) error {
	in := w.in
	defer in.cfg.Wake()
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closeTail()
	for table, l := range in.lanes {
		if s, suspends := tables[l.Name]; suspends && l.MustLog(s) {
			in.tail.add(table, replica.SuspendRecord(s))
			in.resync.abandon(l)
		}
	}
	in.closeTail()
	return nil
}

// suspends reports whether a pending segment suspends a table. The caller holds in.mu.
func (in *Inbox) suspends(c *closed) bool {
	return slices.ContainsFunc(c.parts, func(p part) bool {
		l := in.byPart[p.partition]
		return l != nil && l.At(p.end()) != nil && l.At(p.start) != l.At(p.end())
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
	return l.At(offset)
}

// Stale names the tables that are suspended once the next batches have committed the given ranges: those that these
// batches suspend, and those that are suspended already. A table with a fault counts only if heals is true for it.
func (in *Inbox) Stale(ranges []batch.Range, heals func(table string) bool) (newly, still []string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	ends := in.endsOf(ranges)
	for _, l := range in.lanes {
		switch s := l.At(max(l.Committed, ends[l.Table])); {
		case s == nil, s.Faulty() && !heals(l.source.State):
		case l.Stored == nil:
			newly = append(newly, l.source.State)
		default:
			still = append(still, l.source.State)
		}
	}
	return newly, still
}

// States returns the state of each table.
func (in *Inbox) States() (all []lifecycle.TableState) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, l := range in.lanes {
		all = append(all, l.State())
	}
	return all
}

// Postpone is lifecycle.Tables.Failed for a batch with the given ranges.
func (in *Inbox) Postpone(ranges []batch.Range, failure error) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.tables.Failed(in.endsOf(ranges), failure)
}

// endsOf returns the offsets up to which consecutive ranges read the tables of the inbox.
func (in *Inbox) endsOf(ranges []batch.Range) map[*lifecycle.Table]int64 {
	ends := map[*lifecycle.Table]int64{}
	for _, r := range ranges {
		if l := in.byPart[r.Partition]; l != nil {
			ends[l.Table] = r.End
		}
	}
	return ends
}

// Blocked reports whether all batches wait for a load, or for the end of a suspension.
func (in *Inbox) Blocked() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return !in.tables.Reached(lifecycle.Loaded) || in.tables.Blocked()
}

// blockedError says why the batches wait for a lane. The caller holds in.mu.
func (in *Inbox) blockedError(l *lane) error {
	reason := "a lookup or a sink cannot take back rows that it gets meanwhile"
	if in.tables.Postponed != nil {
		reason = "a batch has failed meanwhile: " + in.tables.Postponed.Error()
	}
	s := l.Logged()
	return batch.NewError(batch.Transient, batch.CodeSuspended, "",
		fmt.Errorf("all batches wait while table %s is suspended (%s), because %s", l.Name, s.Cause, reason), s.Remedy)
}

// FaultError returns the error for whatever needs a table that is suspended for a fault.
func FaultError(table string, s *receiver.Suspension) error {
	return batch.NewError(batch.Permanent, batch.CodeSuspended, "", errors.New("table "+table+" is suspended: "+s.Cause), s.Remedy)
}
