package exec

import (
	"context"
	"iter"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/query"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// tableRows iterates over all rows of a state, as tables take them.
func tableRows(ctx context.Context, snap *pebblestate.Snapshot, s state.Schema) iter.Seq2[*sink.Record, error] {
	return func(yield func(*sink.Record, error) bool) {
		w := rowsOut{schema: s}
		for row, err := range snap.Scan(ctx, s.Name, nil, nil) {
			var r sink.Record
			if err == nil {
				r, err = w.record(row.Key, row.Value)
			}
			if !yield(&r, err) || err != nil {
				return
			}
		}
	}
}

// rowsOut writes the rows of a state as tables take them.
type rowsOut struct {
	schema state.Schema
	row    []value.Value
}

// record makes the record of a row; a nil value removes it.
func (w *rowsOut) record(key, val []byte) (r sink.Record, err error) {
	r.Timestamp = sink.NoTimestamp
	if w.row, err = query.Key(w.schema, key); err != nil {
		return r, err
	}
	cols := query.Columns(w.schema)
	r.Key = appendObject(nil, cols, w.row)
	if val == nil {
		return r, nil
	}
	if w.row, err = query.Decode(w.row[:0], w.schema, key, val); err != nil {
		return r, err
	}
	r.Value = appendObject(make([]byte, 0, 2*len(r.Key)+16*len(w.schema.Values)), cols, w.row)
	return r, nil
}

// appendObject writes the first columns of a row, as many as there are values.
func appendObject(dst []byte, cols []state.Column, row []value.Value) []byte {
	dst = append(dst, '{')
	for i, v := range row {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(value.AppendJSON(dst, value.StringOf(cols[i].Name)), ':')
		dst = value.AppendJSON(dst, v)
	}
	return append(dst, '}')
}

// externalChanges converts a batch's writes into the rows for each of Plan.Outside.
func (p *program) externalChanges(res *result) ([]*sink.Output, error) {
	all := make([]*sink.Output, len(p.plan.Outside))
	for i, o := range p.plan.Outside {
		name := o.Schema.Name
		out := &sink.Output{Txid: res.job.Txid, Time: res.job.Time}
		all[i] = out
		set := res.setOf(name)
		if set == nil {
			continue
		}
		w := rowsOut{schema: o.Schema}
		for shard, writes := range set.Shards {
			part := sink.Part{Partition: batch.Partition{Source: name, Number: int32(shard)}}
			for j := range writes {
				wr := &writes[j]
				if wr.Op == state.Delete && !o.Expires && res.expired[name][string(wr.Key)] {
					continue
				}
				r, err := w.record(wr.Key, wr.Value)
				if err != nil {
					return nil, err
				}
				r.Offset = int64(j)
				part.Records = append(part.Records, r)
			}
			if len(part.Records) > 0 {
				out.Parts = append(out.Parts, part)
				out.Count += int64(len(part.Records))
			}
		}
	}
	return all, nil
}
