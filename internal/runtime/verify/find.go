package verify

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/state"
)

// feed is the deltas that one task has for an exchange.
type feed struct {
	part   batch.Partition
	deltas *plan.Deltas
}

// feeds lists the tasks that feed an exchange: those of the ranges, then those of earlier stages. It leaves out
// the stages whose shards may share tasks: their tasks vary from run to run, and they call no function of the user.
func (c *comparison) feeds(res *compute.Result, exchange int) (all []feed) {
	for i, t := range res.Tasks {
		isSource := i < len(res.Job.Ranges)
		shared := func(e *plan.Exchange) bool { return e.SharesTasks && e.Name == t.Partition.Source }
		if d := t.Deltas.For(exchange); d != nil && (isSource || !slices.ContainsFunc(c.plan.Exchanges, shared)) {
			all = append(all, feed{t.Partition, d})
		}
	}
	return all
}

// inputDiffers compares the input of an exchange, task by task. It merges the deltas of each key first, because their
// number may vary.
func (c *comparison) inputDiffers(i int, e *plan.Exchange) *finding {
	if e.OfSink != nil { // the records are compared as output
		return nil
	}
	second := map[batch.Partition]map[string][]byte{}
	left := map[batch.Partition]feed{}
	for _, fd := range c.feeds(c.second, i) {
		second[fd.part], left[fd.part] = merged(e, fd.deltas), fd
	}
	for _, fd := range c.feeds(c.first, i) {
		if d := c.feedsDiffer(e, fd, merged(e, fd.deltas), second[fd.part]); d != nil {
			return d
		}
		delete(left, fd.part)
	}
	for _, fd := range c.feeds(c.second, i) { // tasks that fed the exchange only in the second run
		if _, ok := left[fd.part]; !ok {
			continue
		}
		if d := c.feedsDiffer(e, fd, nil, second[fd.part]); d != nil {
			return d
		}
	}
	return nil
}

// merged returns the merged delta of each key that one task has for an exchange. d is nil if it has none.
func merged(e *plan.Exchange, d *plan.Deltas) map[string][]byte {
	all := map[string][]byte{}
	if d == nil {
		return all
	}
	for _, x := range d.InOrder() {
		key := string(d.Key(&x))
		delta := d.Value(&x)
		if e.Custom != nil && e.Process() == nil {
			if located, _, err := custom.ReadDelta(delta); err == nil {
				delta = located.Cells
			}
		}
		old, ok := all[key]
		if !ok {
			all[key] = delta
			continue
		}
		sum := append(slices.Clone(old), delta...)
		if merge := e.Merger(); merge != nil { // without a merger, the deltas stay concatenated
			// It did merge when the batch ran, or the batch would have failed.
			if m, err := merge(nil, old, delta); err == nil {
				sum = m
			}
		}
		all[key] = sum
	}
	return all
}

// rowKey returns the key of a delta for an exchange, without any order key.
func rowKey(e *plan.Exchange, key []byte) []byte {
	if e.Ordered {
		return plan.WithoutOrderKey(key)
	}
	return key
}

func (c *comparison) feedsDiffer(e *plan.Exchange, fd feed, a, b map[string][]byte) *finding {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)) // order: sorted below
	slices.Sort(keys)
	for _, k := range keys {
		first, inA := a[k]
		second, inB := b[k]
		if inA == inB && bytes.Equal(first, second) {
			continue
		}
		k = string(rowKey(e, []byte(k)))
		d := &finding{key: value.KeyText([]byte(k)), part: fd.part, offset: batch.NoOffset}
		d.isEncoded = e.Process() != nil || e.OwnState() == nil
		if e.OwnState() == nil {
			d.what = "the input of " + e.Name
			d.first, d.second = cellsText(nil, first, inA), cellsText(nil, second, inB)
			return d
		}
		d.what = c.nameState(e.OwnState().Schema.Name)
		d.key = keyText(&e.OwnState().Schema, []byte(k))
		d.first, d.second = cellsText(&e.OwnState().Schema, first, inA), cellsText(&e.OwnState().Schema, second, inB)
		// The resulting row is more informative than one partition's delta, so show that if it differs.
		u, v := c.written(e.OwnState().Schema.Name, []byte(k))
		if u != nil && v != nil && u.Op == state.Set && v.Op == state.Set && !bytes.Equal(u.Value, v.Value) {
			d.first, d.second = writeText(&e.OwnState().Schema, u), writeText(&e.OwnState().Schema, v)
		}
		return d
	}
	return nil
}

// written returns what the two runs write to a key; nil if nothing.
func (c *comparison) written(name string, key []byte) (first, second *state.Write) {
	at := func(set *state.WriteSet) *state.Write {
		if set == nil {
			return nil
		}
		ws := set.Shards[state.ShardOf(key, len(set.Shards))]
		i, ok := slices.BinarySearchFunc(ws, key, func(w state.Write, k []byte) int { return bytes.Compare(w.Key, k) })
		if !ok {
			return nil
		}
		return &ws[i]
	}
	return at(c.first.SetOf(name)), at(c.second.SetOf(name))
}

// state compares what the two runs write to a state.
func (c *comparison) state(s *state.Schema) *finding {
	a, b := c.first.SetOf(s.Name), c.second.SetOf(s.Name)
	var keys [][]byte
	for _, set := range []*state.WriteSet{a, b} {
		if set == nil {
			continue
		}
		for _, ws := range set.Shards {
			for i := range ws {
				keys = append(keys, ws[i].Key)
			}
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	for _, k := range slices.CompactFunc(keys, bytes.Equal) {
		u, v := c.written(s.Name, k)
		if u == nil || v == nil || !sameWrite(*u, *v) {
			return &finding{
				what: c.nameState(s.Name), key: keyText(s, k), first: writeText(s, u), second: writeText(s, v),
				offset: batch.NoOffset, isEncoded: compute.PrivateStates(c.plan)[s.Name],
			}
		}
	}
	var dropA, dropB [][]byte
	if a != nil {
		dropA = a.DropWindows
	}
	if b != nil {
		dropB = b.DropWindows
	}
	if !slices.EqualFunc(dropA, dropB, bytes.Equal) {
		return &finding{
			what: "windows dropped of " + c.nameState(s.Name), first: fmt.Sprintf("%x", dropA),
			second: fmt.Sprintf("%x", dropB), offset: batch.NoOffset,
		}
	}
	return nil
}

// persisted finds the task whose rows for a persist differ. If none does, the update function is not deterministic.
func (c *comparison) persisted(i int, d *finding) {
	d.step = "persist " + c.plan.Persists[i].Name
	for k, t := range c.first.Tasks {
		if k >= len(c.second.Tasks) || !reflect.DeepEqual(t.RowsFor(i), c.second.Tasks[k].RowsFor(i)) {
			d.part, d.step = t.Partition, ""
			return
		}
	}
}

func keyText(s *state.Schema, key []byte) string {
	var cols []string
	for _, col := range s.Key {
		v, rest, err := value.DecodeKey(key)
		if err != nil {
			return fmt.Sprintf("%x", key)
		}
		cols = append(cols, col.Name+"="+string(value.AppendText(nil, v)))
		key = rest
	}
	return strings.Join(cols, " ")
}

func writeText(s *state.Schema, w *state.Write) string {
	switch {
	case w == nil:
		return ""
	case w.Op == state.Delete:
		return "removed"
	}
	return rowText(s, w.Key, w.Value)
}

func rowText(s *state.Schema, key, val []byte) string {
	row, err := query.Decode(nil, *s, key, val)
	cols := query.Columns(*s)
	if err != nil || len(row) != len(cols) {
		return fmt.Sprintf("%x", val)
	}
	var text []string
	for i := len(s.Key); i < len(row); i++ {
		text = append(text, cols[i].Name+"="+string(value.AppendText(nil, row[i])))
	}
	return strings.Join(text, " ")
}

// cellsText formats one task's delta for a key.
func cellsText(s *state.Schema, cells []byte, ok bool) string {
	if !ok {
		return ""
	}
	row, err := aggcell.Results(nil, cells)
	if err != nil {
		return fmt.Sprintf("%x", cells)
	}
	var text []string
	for i, v := range row {
		t := string(value.AppendText(nil, v))
		if s != nil && len(s.Values) == len(row) {
			t = s.Values[i].Name + "=" + t
		}
		text = append(text, t)
	}
	return strings.Join(text, " ")
}

func (c *comparison) nameState(name string) string { return phrase.State(name).Spell(c.plan.Speller()) }
