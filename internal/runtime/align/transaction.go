package align

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
)

// transaction tracks a transaction of the source database from its first record until a batch takes it.
type transaction struct {
	key
	seen   time.Time        // the timestamp of the batch that first saw it
	ended  bool             // its commit has been seen
	counts []debezium.Count // the numbers of events that the commit record announces
	done   bool             // it has been taken, so its other records are free

	arrived []arrived
	numbers map[numbered]uint64 // a bit for each event that has been counted
	parts   []part
	bytes   int64 // the size of the counted events
}

// arrived counts the distinct events of one table in one source.
type arrived struct {
	source *source
	table  string
	events int64
}

// numbered is the key of one word of the bitmap transaction.numbers, which covers 64 consecutive events of a source.
type numbered struct {
	source *source
	word   int64
}

// part is the last of a transaction's counted records in one partition.
type part struct {
	*partition
	last int64
}

// add counts an event and returns true, unless it is a duplicate. table is retained, so it must not share memory with a
// record.
func (t *transaction) add(p *partition, offset int64, table string, order int64) bool {
	if order > 0 {
		at, bit := numbered{p.source, order / 64}, uint64(1)<<(order%64)
		if t.numbers[at]&bit != 0 {
			return false
		}
		if t.numbers == nil {
			t.numbers = map[numbered]uint64{}
		}
		t.numbers[at] |= bit
	}
	i := slices.IndexFunc(t.arrived, func(a arrived) bool { return a.source == p.source && a.table == table })
	if i < 0 {
		i = len(t.arrived)
		t.arrived = append(t.arrived, arrived{source: p.source, table: table})
	}
	t.arrived[i].events++
	t.extend(p, offset)
	return true
}

// extend notes that the transaction needs the records of a partition up to an offset.
func (t *transaction) extend(p *partition, offset int64) {
	for i := range slices.Backward(t.parts) {
		if t.parts[i].partition == p {
			t.parts[i].last = offset
			return
		}
	}
	t.parts = append(t.parts, part{p, offset})
}

// shortfall describes a table of which a source lacks events.
type shortfall struct {
	debezium.Count
	source *source
	has    int64
}

func (s shortfall) String() string {
	return fmt.Sprintf("source %s has %d of its %d events for table %s", s.source.ID(), s.has, s.Events, s.Table)
}

// missing yields the tables that the sources read, and of which they lack events.
func (t *transaction) missing(sources []*source) iter.Seq[shortfall] {
	return func(yield func(shortfall) bool) {
		for _, c := range t.counts {
			for _, s := range sources {
				if !s.reads(c.Table) {
					continue
				}
				m := shortfall{Count: c, source: s}
				for _, a := range t.arrived {
					if a.source == s && debezium.SameTable(a.table, c.Table) {
						m.has += a.events
					}
				}
				if m.has < c.Events && !yield(m) {
					return
				}
			}
		}
	}
}

// isFirst reports whether t is at the front of all its partitions: no record of another open transaction precedes any
// of its records.
func (t *transaction) isFirst() bool {
	_, other := t.obstacle()
	return other == nil
}

// obstacle finds another open transaction whose record precedes a record of t. It returns the partition and that
// transaction, or nil if there is none.
func (t *transaction) obstacle() (*partition, *transaction) {
	for _, p := range t.parts {
		if other := p.before(p.last, t); other != nil {
			return p.partition, other
		}
	}
	return nil, nil
}

// fits reports whether every partition that holds events of the transaction is still below the batch's limit.
func (t *transaction) fits(limit emitter.Limit) bool {
	return !slices.ContainsFunc(t.parts, func(p part) bool { return !p.source.commits && p.isFull(limit) })
}

// location returns one of the transaction's records, preferably its commit.
func (t *transaction) location() plan.Origin {
	p := t.parts[max(0, slices.IndexFunc(t.parts, func(p part) bool { return p.source.commits }))]
	return plan.Origin{Partition: p.id, Offset: p.last}
}

// idSet remembers the hashed IDs of the transactions that were applied last. It keeps at least cdc.RememberedOffsets/2
// of them.
type idSet struct {
	recent, earlier map[uint64]struct{}
}

// load adds an ID that earlier runs have stored.
func (s *idSet) load(id uint64) {
	if s.earlier == nil {
		s.earlier = map[uint64]struct{}{}
	}
	s.earlier[id] = struct{}{}
}

func (s *idSet) add(id uint64) {
	if len(s.recent) == cdc.RememberedOffsets/2 {
		s.earlier, s.recent = s.recent, nil
	}
	if s.recent == nil {
		s.recent = map[uint64]struct{}{}
	}
	s.recent[id] = struct{}{}
}

func (s *idSet) has(id uint64) bool {
	_, recent := s.recent[id]
	_, earlier := s.earlier[id]
	return recent || earlier
}
