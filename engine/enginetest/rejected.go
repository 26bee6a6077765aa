package enginetest

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// Rejected is a rejected row. Downstream of a BatchAggregate, Source is the aggregate's name, Offset is the txid and
// Key is the row's key as text.
type Rejected struct {
	Source    string
	Partition int32
	Offset    int64
	Kind      string // "bad", "late", "future"
	Step      string
	Cause     string
	Txid      batch.Txid
	Key       string
	Value     string
}

// Rejected lists the rows rejected up to r.Txid(), ordered by source, partition and offset.
func (r *Result) Rejected() []Rejected {
	r.t.Helper()
	r.readRejected.Store(true)
	if r.Txid() == 0 {
		return nil
	}
	schema, err := query.Schema(r.snap(), compute.RejectedState)
	if err != nil {
		r.t.Fatal(err)
	}
	var all []Rejected
	err = query.Rows(context.Background(), r.snap(), schema, nil, func(row []value.Value) error {
		// source, topic, partition, offset, n; kind, step, cause, txid, timestamp, key, value
		rej := Rejected{
			Source: row[0].Str(), Partition: int32(row[2].Int()), Offset: row[3].Int(), Kind: row[5].Str(), Step: row[6].Str(), Cause: row[7].Str(),
			Txid: batch.Txid(row[8].Int()),
		}
		if !row[10].IsNull() {
			rej.Key = string(row[10].Bytes())
		}
		if !row[11].IsNull() {
			rej.Value = string(row[11].Bytes())
		}
		all = append(all, rej)
		return nil
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return all
}

// RejectedIn lists the late, future and bad rows that batch txid rejected.
func (r *Result) RejectedIn(txid batch.Txid) []Rejected {
	r.t.Helper()
	return slices.DeleteFunc(r.At(txid).Rejected(), func(rej Rejected) bool { return rej.Txid != txid })
}
