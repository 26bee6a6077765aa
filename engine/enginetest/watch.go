package enginetest

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// watched is the key of a row in a state that Watch keeps. Row -1 holds the number of rows in the batch.
type watched struct {
	Txid, Row int64
}

// Watch records the values of a stream for [Rows]. It adds a state with the given name to the pipeline. As for a
// repartitioning, T must have no unexported fields and no interfaces.
func Watch[T any](s engine.Stream[T], name string) {
	wire, err := value.WireOf[T]()
	if err != nil {
		panic(fmt.Sprintf("enginetest: Watch(%s): %v", name, err))
	}
	engine.PartitionPersist(s, name, func(b *engine.Batch, values []T, st *engine.KV[watched, []byte]) error {
		txid := int64(b.Txid())
		n, err := count(st, txid)
		if err != nil {
			return err
		}
		for i := range values {
			row, err := wire.Append(nil, &values[i])
			if err != nil {
				return err
			}
			if err := st.Set(watched{txid, n}, row); err != nil {
				return err
			}
			n++
		}
		return st.Set(watched{txid, -1}, value.AppendKey(nil, value.IntOf(n)))
	}, "txid", "row")
}

// watchedStates returns the names of the states that Watch has added to a plan.
func watchedStates(pl *plan.Plan) (names []string) {
	for _, p := range pl.Persists {
		key := p.Schema.Key
		holdsBytes := len(p.Schema.Values) == 1 && p.Schema.Values[0].Type == "bytes"
		if holdsBytes && len(key) == 2 && key[0].Name == "txid" && key[1].Name == "row" {
			names = append(names, p.Name)
		}
	}
	return names
}

// count returns the number of rows that Watch has stored for a batch so far.
func count(st *engine.KV[watched, []byte], txid int64) (int64, error) {
	b, ok, err := st.Get(watched{txid, -1})
	if err != nil || !ok {
		return 0, err
	}
	n, _, err := value.DecodeKey(b)
	return n.Int(), err
}

// Rows returns the values of a watched stream in batch txid. They are ordered by source partition, then by shard of
// downstream stages, and within each in the order of arrival.
func Rows[T any](r *Result, name string, txid batch.Txid) []T {
	r.t.Helper()
	if !slices.Contains(watchedStates(r.plan), name) {
		r.t.Fatalf("no stream is watched as %q; pass Rows the same name as Watch", name)
	}
	at := r.At(txid)
	if !at.has(name) {
		return nil
	}
	wire, err := value.WireOf[T]()
	if err != nil {
		r.t.Fatal(err)
	}
	notes := State[watched, []byte](at, name)
	var all []T
	for n := int64(0); ; n++ {
		b, ok := notes[watched{int64(txid), n}]
		if !ok {
			return all
		}
		var v T
		if _, err := wire.DecodeInto(b, &v); err != nil {
			r.t.Fatalf("watched stream %s, txid %d, row %d: %v", name, txid, n, err)
		}
		all = append(all, v)
	}
}
