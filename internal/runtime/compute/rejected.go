package compute

import (
	"bytes"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// RejectedState is the state that holds rejected rows, unless they become dead letters.
const RejectedState = "_rejected"

// RejectedSchema describes RejectedState. The key is the record's location, and n numbers the rejections of one record.
// For a row that has no single source record, source is the stage's name, topic is empty, partition is the shard,
// offset is the txid and n numbers the rejections in the shard.
func RejectedSchema() state.Schema {
	return state.Schema{
		Name: RejectedState, Kind: "rows",
		Key: []state.Column{
			{Name: "source", Type: "string"},
			{Name: "topic", Type: "string"},
			{Name: "partition", Type: "int"},
			{Name: "offset", Type: "int"},
			{Name: "n", Type: "int"},
		},
		Values: []state.Column{
			{Name: "kind", Type: "string"},
			{Name: "step", Type: "string"},
			{Name: "cause", Type: "string"},
			{Name: "txid", Type: "int"},
			{Name: "timestamp", Type: "timestamp"},
			{Name: "key", Type: "bytes"},
			{Name: "value", Type: "bytes"},
		},
	}
}

// withoutText returns a row of RejectedState without its step label and cause, which are prose that a release may
// reword. It returns a malformed row unchanged.
func withoutText(row []byte) []byte {
	var after [3][]byte // what follows kind, step and cause
	rest := row
	for i := range after {
		var err error
		if _, rest, err = value.DecodeBinary(rest); err != nil {
			return row
		}
		after[i] = rest
	}
	return slices.Concat(row[:len(row)-len(after[0])], after[2])
}

// RejectedBy returns the txid in a row of RejectedState, or 0 if the row is malformed.
func RejectedBy(row []byte) batch.Txid {
	var v value.Value
	for range 4 { // kind, step, cause, txid
		var err error
		if v, row, err = value.DecodeBinary(row); err != nil {
			return 0
		}
	}
	if v.Kind() != value.Int {
		return 0
	}
	return batch.Txid(v.Int())
}

// SameValue reports whether two values of a state are the same result: equal, or rejected rows that differ only in
// their step label and cause.
func SameValue(stateName string, a, b []byte) bool {
	return bytes.Equal(a, b) || stateName == RejectedState && bytes.Equal(withoutText(a), withoutText(b))
}

// assembleRejected deletes the expired keys from RejectedState, and writes the batch's rejected rows to it.
func (p *Program) assembleRejected(res *Result, expired [][]byte) {
	if c := res.Counts; c.Rejected+c.Late+c.Future == 0 && len(expired) == 0 {
		return
	}
	writes := res.Job.Space.NewSortBuffer()
	defer writes.Discard()
	put := func(key, row []byte) { writes.Add(state.ShardOf(key, p.Shards), spill.WriteEntry(writeOf(key, row))) }
	for _, key := range expired {
		put(key, nil)
	}
	p.numberRejected(res, put)
	if set := p.rejectedSet(res.Job, writes); set.Writes > 0 {
		if p.plan.RejectedRetention > 0 {
			res.addReadable(set)
		} else {
			res.add(set)
		}
	}
}

// numberRejected passes the keys and the rows that a batch adds to RejectedState to put. Several tasks can reject rows
// of one record, so it sorts the rows by location to number them. Dead letters take a number too.
func (p *Program) numberRejected(res *Result, put func(key, row []byte)) {
	const unnumbered = -1
	txid := int64(res.Job.Txid)
	byLocation := res.Job.Space.NewSortBuffer()
	defer byLocation.Discard()
	for k, t := range res.Tasks {
		for i, r := range t.AllRejected {
			at := plan.Origin{Partition: t.Partition, Offset: r.Offset}
			n := int64(unnumbered)
			switch {
			case k < len(res.Job.Ranges):
			case r.From != nil:
				at = *r.From
			default:
				at.Offset = txid // so that no two batches write the same key
				n = int64(i)
			}
			entry := spill.Entry{Key: locationKey(at), Value: enc.AppendVarint(nil, n)}
			if !p.IsDeadLetter(r, t.Policy) {
				entry.Value = append(entry.Value, rejectedRow(r, txid)...)
			}
			byLocation.Add(0, entry)
		}
	}
	var location []byte
	var next int64
	for _, entry := range byLocation.All() {
		if !bytes.Equal(entry.Key, location) {
			location = slices.Clip(entry.Key)
			next = 0
		}
		r := enc.NewReader(entry.Value)
		n := r.Varint()
		if n == unnumbered {
			n = next
			next++
		}
		if row := r.Rest(); len(row) > 0 {
			put(value.AppendKey(location, value.IntOf(n)), row)
		}
	}
}

// rejectedSet keeps the last write of each key, and digests these as writeSetOf does.
func (p *Program) rejectedSet(j *Job, writes *spill.SortBuffer) *state.WriteSet {
	set := &state.WriteSet{State: RejectedState}
	builder := j.Space.NewSetBuilder(set, p.Shards)
	digests := slices.Repeat([]digest{digest(seedChange)}, p.Shards)
	counts := make([]int64, p.Shards)
	add := func(w state.Write) {
		shard := state.ShardOf(w.Key, p.Shards)
		builder.Add(shard, w)
		if w.Value != nil {
			w.Value = withoutText(w.Value)
		}
		digests[shard] = digests[shard].bytes(w.Key).nullable(w.Value)
		counts[shard]++
	}
	var last state.Write
	for _, entry := range writes.All() {
		if last.Key != nil && !bytes.Equal(last.Key, entry.Key) {
			add(last)
		}
		last = entry.Write()
	}
	if last.Key != nil {
		add(last)
	}
	builder.Finish()
	all := digest(seedChange)
	for shard, n := range counts {
		if n > 0 {
			all = all.word(uint64(shard)).word(uint64(n)).word(digests[shard].sum())
			set.Writes += n
		}
	}
	set.Digest = all.sum()
	return set
}

// locationKey returns a key of RejectedState without its last column.
func locationKey(at plan.Origin) []byte {
	key := value.AppendKey(nil, value.StringOf(at.Partition.Source))
	key = value.AppendKey(key, value.StringOf(at.Partition.Topic))
	key = value.AppendKey(key, value.IntOf(int64(at.Partition.Number)))
	return value.AppendKey(key, value.IntOf(at.Offset))
}

func rejectedRow(r *plan.Rejected, txid int64) []byte {
	ts := value.NullValue()
	if r.Timestamp != 0 {
		ts = value.TimeOf(r.Timestamp * int64(time.Millisecond))
	}
	return rowOf(value.StringOf(string(r.Kind)), value.StringOf(r.Step), value.StringOf(r.Cause), value.IntOf(txid),
		ts, bytesOrNull(r.Key), bytesOrNull(r.Value))
}

func bytesOrNull(b []byte) value.Value {
	if b == nil {
		return value.NullValue()
	}
	return value.BytesOf(b)
}
