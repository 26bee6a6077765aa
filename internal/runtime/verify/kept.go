package verify

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// KeyDifference is one key for which a batch's write differs from the recorded one.
type KeyDifference struct {
	State     string
	Key       []byte
	Want, Got *state.Write // the recorded and the recomputed write; nil if there is none
	// Window is true if Key is the start of a window that only one of the two runs drops. That run's write is a
	// deletion, and the other's is nil.
	Window bool
	// From lists the partitions whose records now reach the key; empty if that cannot be determined.
	From []batch.Partition
}

// keyDifferences bounds Difference.Keys.
const keyDifferences = 5

// Kept compares the writes of a recomputed batch with the changes that the store has kept for it. It ignores private
// states.
func Kept(ctx context.Context, p *plan.Plan, res *compute.Result, kept func(context.Context, batch.Txid) ([]*state.WriteSet, bool, error)) (*Difference, error) {
	if p.Ledger.Changes { // before the kept changes, which are read whole
		var err error
		if res, err = res.InMemory(); err != nil {
			return nil, err
		}
	}
	want, ok, err := kept(ctx, res.Job.Txid)
	damaged := err != nil && batch.CodeOf(err) == batch.CodeStoreDamaged && want != nil
	if err != nil && !damaged || !ok {
		return nil, err
	}
	res, failed := res.InMemory()
	if failed != nil {
		return nil, failed
	}
	alignForms(p, want, res)
	private := compute.PrivateStates(p) // the form of their rows depends on the store's history
	visible := func(sets []*state.WriteSet) []*state.WriteSet {
		return slices.DeleteFunc(slices.Clone(sets), func(s *state.WriteSet) bool { return private[s.State] })
	}
	keys := differentWrites(visible(want), visible(res.Sets))
	if len(keys) == 0 && !damaged {
		return nil, nil
	}
	for i := range keys {
		k := &keys[i]
		k.Key, k.From = bytes.Clone(k.Key), reach(p, res, k) // the difference outlives the batch's buffers
		if k.Got != nil {
			k.Got = &state.Write{Op: k.Got.Op, Key: k.Key, Value: bytes.Clone(k.Got.Value)}
		}
	}
	d := &Difference{Txid: res.Job.Txid, What: "the kept changes", Keys: keys, Kept: true, Want: "other writes", Got: "the changes that its digests cover"}
	if damaged {
		d.Want = err.Error()
	} else if len(keys) > 0 {
		d.What = "the kept changes of state " + keys[0].State
	}
	return d, nil
}

// alignForms replaces a recorded write with the recomputed one if the two can differ in form alone: a row with lists
// can be whole, an operand or a reference. The digests are the same for all forms, and a replay compares the final
// values.
func alignForms(p *plan.Plan, recorded []*state.WriteSet, res *compute.Result) {
	for _, set := range recorded {
		now := res.SetOf(set.State)
		lists := slices.ContainsFunc(p.Exchanges, func(e *plan.Exchange) bool {
			rows := e.Rows()
			return rows != nil && rows.Lists && rows.Schema.Name == set.State
		})
		if now == nil || !lists {
			continue
		}
		for shard, writes := range set.Shards {
			others := shardOf(now, shard)
			for k := range min(len(writes), len(others)) {
				was, is := writes[k], others[k]
				asOperand := was.Op == state.Set && is.Op == state.Merge
				asList := was.Op == state.Merge && is.Op == state.Set || was.Op == state.Set && longlist.IsRef(is.Value)
				if (asOperand || asList) && bytes.Equal(was.Key, is.Key) {
					writes[k] = is
				}
			}
		}
	}
}

// differentWrites lists the first keys on which two lists of write sets differ. The lists and the result are sorted by
// state.
func differentWrites(want, got []*state.WriteSet) []KeyDifference {
	var all []KeyDifference
	for len(want)+len(got) > 0 && len(all) < keyDifferences {
		var w, g *state.WriteSet
		if len(got) == 0 || len(want) > 0 && want[0].State <= got[0].State {
			w, want = want[0], want[1:]
		}
		if len(got) > 0 && (w == nil || w.State == got[0].State) {
			g, got = got[0], got[1:]
		}
		all = append(all, differentSets(w, g)...)
	}
	return all[:min(len(all), keyDifferences)]
}

// differentSets is differentWrites for one state. A nil set has no writes.
func differentSets(want, got *state.WriteSet) []KeyDifference {
	none := &state.WriteSet{}
	if want == nil {
		want, none.State = none, got.State
	}
	if got == nil {
		got, none.State = none, want.State
	}
	all := differentRuns(got.State, dropsOf(want), dropsOf(got))
	for i := range all {
		all[i].Window = true
	}
	for i := range max(len(want.Shards), len(got.Shards)) {
		all = append(all, differentRuns(got.State, shardOf(want, i), shardOf(got, i))...)
	}
	sorting.Stable(all, func(a, b KeyDifference) int { return bytes.Compare(a.Key, b.Key) })
	return all
}

func shardOf(s *state.WriteSet, i int) []state.Write {
	if i < len(s.Shards) {
		return s.Shards[i]
	}
	return nil
}

// dropsOf returns the dropped windows of a write set as deletions.
func dropsOf(s *state.WriteSet) []state.Write {
	var all []state.Write
	for _, start := range s.DropWindows {
		all = append(all, state.Write{Op: state.Delete, Key: start})
	}
	return all
}

// differentRuns compares two lists of writes in key order, up to keyDifferences differences.
func differentRuns(name string, want, got []state.Write) []KeyDifference {
	var all []KeyDifference
	for len(want)+len(got) > 0 && len(all) < keyDifferences {
		d := KeyDifference{State: name}
		order := 0
		switch {
		case len(got) == 0:
			order = -1
		case len(want) == 0:
			order = 1
		default:
			order = bytes.Compare(want[0].Key, got[0].Key)
		}
		if order <= 0 {
			d.Key = want[0].Key
			d.Want = &want[0]
			want = want[1:]
		}
		if order >= 0 {
			d.Key = got[0].Key
			d.Got = &got[0]
			got = got[1:]
		}
		if order != 0 || d.Want.Op != d.Got.Op || !compute.SameValue(name, d.Want.Value, d.Got.Value) {
			all = append(all, d)
		}
	}
	return slices.Clip(all)
}

// reach lists the source partitions that have a delta for a key, if they feed its state directly.
func reach(p *plan.Plan, res *compute.Result, k *KeyDifference) []batch.Partition {
	if k.Window {
		return nil
	}
	var all []batch.Partition
	for i, e := range p.Exchanges {
		if e.OwnState() == nil || e.OwnState().Schema.Name != k.State {
			continue
		}
		for _, t := range res.SourceTasks() {
			d := t.Deltas.For(i)
			if d == nil {
				continue
			}
			deltas := d.Shard(state.ShardOf(k.Key, d.Shards()))
			if slices.ContainsFunc(deltas, func(x plan.Delta) bool { return bytes.Equal(rowKey(e, d.Key(&x)), k.Key) }) {
				all = append(all, t.Partition)
			}
		}
	}
	return all
}
