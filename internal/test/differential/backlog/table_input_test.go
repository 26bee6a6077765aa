package backlog

import (
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// fixed is the source of a table that does not change. It lacks one of the keys.
const fixed = "fixed"

var fixedRows = []record{{K: 0, V: 17}, {K: 2, V: 400}, {K: keys, V: 5}}

// loadFixed returns the batch that precedes all others if a case has that table.
func loadFixed() scripted.Step {
	var rows []batch.Record
	for _, r := range fixedRows {
		rows = append(rows, r.encoded())
	}
	return scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: fixed, Topic: fixed}: rows}}
}

// rules is the source of the table that changes.
const rules = "rules"

// removal is the condition of a table with the option remove.
const removal = "v % 4 == 1"

func isRemoval(v int64) bool { return v%4 == 1 }

// table is the input of a table that changes, and its model.
type table struct {
	*source
	history, ttl time.Duration // at most one is set
	removes      bool
	// scattered means that the versions of a key are in several partitions. Its current row then depends on the batches.
	scattered bool
	// captured means that the source has change events, whose deletes the model treats as tombstones.
	captured bool
	// timedTombstones means that a tombstone is a version like any other, with an event time. That is so for
	// engine.LatestEntries.
	timedTombstones bool
}

// addTable adds the versions of a table. They span far more time than its history or its TTL. With a TTL the source is
// not finished, or no row would remain.
func (in *input) addTable(d dice, needsHistory bool) *table {
	t := &table{source: &source{name: rules}, removes: d.sometimes(3, "remove")}
	switch {
	case needsHistory || d.sometimes(3, "history without lookups"):
		t.history = seconds(pick[int64](d.r, 1, 10))
		t.scattered = d.sometimes(5, "versions of a key in several partitions")
	case d.sometimes(2, "table with a ttl"):
		t.ttl = seconds(pick[int64](d.r, 4, 15))
	}
	// What a tombstone deletes depends on the order of arrival, and so does the expiry of a row that follows a delete.
	t.tombstones = !t.scattered && !d.sometimes(4, "table without tombstones")
	d.drawn.note("tombstones", t.tombstones)
	if t.ttl == 0 && d.sometimes(2, "versions out of order") {
		t.lateness = 3
	}
	t.captured = !t.scattered && d.sometimes(4, "change events")
	t.addVersions(d)
	if t.ttl == 0 {
		for _, p := range t.partitions {
			p.finish(d.sometimes(2, "idle table"))
		}
	}
	*in = append(*in, t.source)
	return t
}

// delays are those of the records of a table with a history. None is negative, which could make a tombstone late.
var delays = []time.Duration{0, 0, 300 * time.Millisecond, 2 * time.Second, 7 * time.Second, time.Hour}

func (t *table) addVersions(d dice) {
	var byPartition [2][]record
	partitions := pick[int64](d.r, 1, 2)
	now := int64(start - 4)
	var k int64
	for i := range 3 + d.r.IntN(12) {
		now += pick[int64](d.r, 0, 0, 1, 3, 6, 12)
		k = pick(d.r, k, d.r.Int64N(keys))
		r := record{K: k, V: d.r.Int64N(modulus), At: now - d.r.Int64N(t.lateness+1)}
		if t.history > 0 {
			r.Delay = delays[r.V%int64(len(delays))]
		}
		if t.tombstones && d.r.IntN(3) == 0 {
			r = record{K: k, At: r.At, Delay: r.Delay, Tombstone: true}
			d.drawn.note("delayed tombstones", r.Delay > 0)
		}
		r.LSN = 1 + i
		number := r.K % partitions
		if t.scattered { // versions with equal times stay together, because their offsets decide between them
			number = r.At % 2
		}
		byPartition[number] = append(byPartition[number], r)
	}
	for _, records := range byPartition {
		if records != nil {
			p := t.addPartition()
			p.records = records
			p.captured = t.captured
		}
	}
}

// useTimestamps makes the timestamp of each record its event time, even for a tombstone.
func (t *table) useTimestamps() {
	t.timedTombstones = true
	for _, p := range t.partitions {
		for i := range p.records {
			p.records[i].Delay = 0
		}
	}
}

func (t *table) deletes(r record) bool { return r.Tombstone || t.removes && isRemoval(r.V) }
func (t *table) isTimed(r record) bool { return !r.Tombstone || t.timedTombstones }

func (t *table) records() (all []record) {
	for _, p := range t.partitions {
		all = append(all, p.records...)
	}
	return all
}

func (t *table) recordsOf(k int64) []record {
	return slices.DeleteFunc(t.records(), func(r record) bool { return r.K != k })
}

// rows returns the rows that the table has in the end, without that of the closing records.
func (t *table) rows() (rows []event) {
	for k := range int64(keys) {
		versions := t.recordsOf(k)
		if len(versions) == 0 {
			continue
		}
		last := versions[len(versions)-1]
		expired := t.ttl > 0 && seconds(t.watermark(t.isTimed)-last.At) >= t.ttl
		if !t.deletes(last) && !expired {
			rows = append(rows, last.event())
		}
	}
	return rows
}

// valueAt returns the value that a key had at a time. That is the newest version until then, and of several the last.
// Only the first tombstone that follows it in the input can delete it: from its timestamp on, but only after the
// versions that precede the tombstone have begun.
func (t *table) valueAt(k int64, at time.Time) (v int64, ok bool) {
	records := t.recordsOf(k)
	found := -1
	for i, r := range records {
		if t.isTimed(r) && !r.time().After(at) && (found < 0 || r.At >= records[found].At) {
			found = i
		}
	}
	if found < 0 || t.deletes(records[found]) {
		return 0, false
	}
	isTooNew := func(r record) bool { return t.isTimed(r) && !r.time().Before(at) }
	for i := found + 1; i < len(records); i++ {
		if !t.isTimed(records[i]) {
			return records[found].V, records[i].timestamp().After(at) || slices.ContainsFunc(records[:i], isTooNew)
		}
	}
	return records[found].V, true
}

// The engine is compared with both valueAt and rows, so this keeps its lookups and its rows from disagreeing. They may
// only if a key's last record is older than another of its versions.
func TestALookupAfterAllVersionsFindsTheCurrentRow(t *testing.T) {
	for seed := range uint64(300) {
		model := new(input).addTable(newDice(seed, 1), true)
		for k := range int64(keys) {
			records := model.recordsOf(k)
			if len(records) == 0 {
				continue
			}
			last := records[len(records)-1]
			isNewer := func(r record) bool { return !r.Tombstone && r.At > last.At }
			if !last.Tombstone && slices.ContainsFunc(records, isNewer) {
				continue
			}
			v, ok := model.valueAt(k, closingRecord.time())
			if ok != slices.Contains(model.rows(), last.event()) || ok && v != last.V {
				t.Errorf("seed %d: after %v, a lookup finds %d, %t", seed, records, v, ok)
			}
		}
	}
}
