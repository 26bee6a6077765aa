package deliver

import (
	"context"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// tableRows iterates over all rows of a state, as tables take them.
func tableRows(ctx context.Context, snap *pebblestate.Snapshot, s state.Schema) iter.Seq2[*sink.Record, error] {
	return func(yield func(*sink.Record, error) bool) {
		w := newRowsOut(s)
		for row, err := range snap.Scan(ctx, s.Name, nil, nil) {
			if err == nil {
				err = w.add(0, row.Key, row.Value)
			}
			if err != nil {
				yield(&sink.Record{}, err)
				return
			}
			if !yield(&w.take()[0], nil) {
				return
			}
		}
	}
}

// rowsOut encodes the rows of a state as the records of a sink.Table.
type rowsOut struct {
	schema state.Schema
	names  [][]byte // for each column, the JSON text before its value
	row    []value.Value
	text   []byte
	buffer sink.Buffer
}

func newRowsOut(s state.Schema) *rowsOut {
	w := &rowsOut{schema: s}
	separator := byte('{')
	for _, c := range query.Columns(s) {
		w.names = append(w.names, append(value.AppendJSON([]byte{separator}, value.StringOf(c.Name)), ':'))
		separator = ','
	}
	return w
}

// add appends the record of a row to the buffer. A nil value deletes the row.
func (w *rowsOut) add(offset int, key, val []byte) (err error) {
	if val == nil {
		w.row, err = query.Key(w.schema, key)
	} else {
		w.row, err = query.Decode(w.row[:0], w.schema, key, val)
	}
	if err != nil {
		return err
	}
	w.text = w.appendObject(w.text[:0], w.row[:min(len(w.schema.Key), len(w.row))])
	r, n := sink.Record{Offset: int64(offset), Timestamp: sink.NoTimestamp, Key: w.text}, len(w.text)
	if val != nil {
		w.text = w.appendObject(w.text, w.row)
		r.Value = w.text[n:]
	}
	w.buffer.Add(r)
	return nil
}

// take returns the records that were added since the last call.
func (w *rowsOut) take() []sink.Record {
	records := w.buffer.Records
	w.buffer.Records = records[len(records):]
	return slices.Clip(records)
}

// appendObject appends the leading columns of a row.
func (w *rowsOut) appendObject(dst []byte, row []value.Value) []byte {
	if len(row) == 0 {
		dst = append(dst, '{')
	}
	for i, v := range row {
		dst = value.AppendJSON(append(dst, w.names[i]...), v)
	}
	return append(dst, '}')
}

// Changes converts a batch's writes into the rows for each of Plan.ExternalStates.
func Changes(p *plan.Plan, res *compute.Result) ([]*sink.Output, error) {
	all := make([]*sink.Output, len(p.ExternalStates))
	for i, o := range p.ExternalStates {
		read := func(yield func(sink.Part) bool) error { return changedRows(o, res, yield) }
		out, err := withRecords(sink.Output{Txid: res.Job.Txid, Time: res.Job.Time}, read, derivedBytes(res.Job.Space), res.Job.Space)
		if err != nil {
			return nil, err
		}
		all[i] = out
	}
	return all, nil
}

// changedRows passes the records for a batch's writes to an external state to yield, until that returns false.
func changedRows(o *plan.ExternalState, res *compute.Result, yield func(sink.Part) bool) error {
	name := o.Schema.Name
	set := res.SetOf(name)
	if set == nil {
		return nil
	}
	w := newRowsOut(o.Schema)
	for shard := range set.Shards {
		if set.Spilled == nil && len(set.Shards[shard]) == 0 {
			continue
		}
		first := 0 // the number of the piece's first write in its shard
		for writes, err := range set.Pieces(shard) {
			w.buffer.Records = make([]sink.Record, 0, len(writes))
			for j := 0; j < len(writes) && err == nil; j++ {
				if wr := &writes[j]; wr.Op != state.Delete || o.Expires || !res.Expired[name][string(wr.Key)] {
					err = w.add(first+j, wr.Key, wr.Value)
				}
			}
			if err != nil || !yield(sink.Part{Partition: batch.Partition{Source: name, Number: int32(shard)}, Records: w.take()}) {
				return err
			}
			first += len(writes)
		}
	}
	return nil
}
