package compute

import (
	"bytes"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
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
	w, txid := NewRowWriter(p.Shards), int64(res.Job.Txid)
	for _, key := range expired {
		w.Delete(key)
	}
	taken := map[plan.Origin]int64{}
	for k, t := range res.Tasks {
		for i := range t.Rejected {
			r := &t.Rejected[i]
			at, n := plan.Origin{Partition: t.Partition, Offset: r.Offset}, int64(i)
			if later := k >= len(res.Job.Ranges); later && r.From == nil {
				at.Offset = txid // so that no two batches write the same key
			} else {
				if later {
					at = *r.From
				}
				n = taken[at]
				taken[at]++
			}
			if !p.IsDeadLetter(r, t.Policy) {
				w.Set(rejectedKey(at, n), rejectedRow(r, txid))
			}
		}
	}
	digested := withoutText
	if res.Job.Legacy().DigestsCauses {
		digested = nil
	}
	if set := w.writeSet(RejectedState, digested); set != nil {
		set.Digest = res.adoptRejectedDigest(set.Digest)
		res.add(set)
		if p.plan.RejectedRetention > 0 {
			res.Overlays[RejectedState] = &overlay{shards: set.Shards}
		}
	}
}

func rejectedKey(at plan.Origin, n int64) []byte {
	key := value.AppendKey(nil, value.StringOf(at.Partition.Source))
	key = value.AppendKey(key, value.StringOf(at.Partition.Topic))
	key = value.AppendKey(key, value.IntOf(int64(at.Partition.Number)))
	key = value.AppendKey(key, value.IntOf(at.Offset))
	return value.AppendKey(key, value.IntOf(n))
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
