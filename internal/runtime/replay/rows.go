package replay

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/internal/upgrade/convert"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// tolerated says which differences between two stores were not counted.
type tolerated struct {
	text    bool // the messages of rejected and failing rows
	private bool // rows of operators whose layout has changed
}

// differentKeys lists the first rows in which the states of the two stores differ.
func (r *run) differentKeys(ctx context.Context, db *pebblestate.DB) (keys []Key, skipped tolerated, _ error) {
	was, err := r.o.Store.Snapshot()
	if err != nil {
		return nil, skipped, err
	}
	defer was.Close() //nolint:errcheck // nothing was written
	is, err := db.Snapshot()
	if err != nil {
		return nil, skipped, err
	}
	defer is.Close() //nolint:errcheck // nothing was written
	schemas, err := schemasOf(was, is)
	if err != nil {
		return nil, skipped, err
	}
	var raw []rawKey
	stored, err := was.Schemas()
	if err != nil {
		return nil, skipped, err
	}
	reformed := map[string]bool{} // the states that may hold the same content in another form
	if was.BeganEarlier() {
		reformed = convert.Reformed(r.plan)
	}
	for _, name := range convert.Replaced(stored) {
		reformed[name] = true
	}
	if len(r.outline.earlier) > 0 { // each release may choose other layouts, which all later ones can read
		maps.Copy(reformed, compute.PrivateStates(r.plan))
	}
	holds := definition.Holds(stored)
	for _, c := range r.plan.Copies {
		if c.Kept != holds(c.Schema.Name) { // the replay began before the copy was written or dropped
			reformed[c.Schema.Name] = true
		}
	}
	program := compute.NewProgram(r.plan, is.Shards())
	for _, name := range slices.Sorted(maps.Keys(schemas)) {
		different := differentRows(was.Scan(ctx, name, nil, nil), is.Scan(ctx, name, nil, nil))
		if program.IsPaged(name) { // which keys are in pages depends on the release and on the memory limit
			switch differs, err := hasAny(different); {
			case err != nil:
				return nil, skipped, err
			case !differs:
				continue
			}
			skipped.private = true
			different = differentRows(program.PlainRows(ctx, was, name), program.PlainRows(ctx, is, name))
		}
		for p, err := range different {
			if err != nil {
				return nil, skipped, err
			}
			if reformed[name] {
				skipped.private = true
				break
			}
			if p.was != nil && p.is != nil && r.sameValue(name, p.was, p.is) {
				skipped.text = true
				continue
			}
			k := p.text(schemas[name])
			raw = append(raw, rawKey{name, p.key})
			keys = append(keys, k)
			if len(keys) == shownKeys {
				return keys, skipped, r.lastWriters(ctx, keys, raw)
			}
		}
	}
	return keys, skipped, r.lastWriters(ctx, keys, raw)
}

// sameValue reports whether two values of a state differ at most in the text of messages.
func (r *run) sameValue(name string, was, is []byte) bool {
	switch roles := r.plan.Roles(); {
	case roles.Is(name, plan.RoleFailures):
		return failing.SameValue(was, is)
	case roles.Is(name, plan.RoleInputs):
		return updating.SameValue(was, is)
	}
	return compute.SameValue(name, was, is)
}

// rawKey is a key as it is stored.
type rawKey struct {
	state string
	key   []byte
}

// lastWriters finds the batches that wrote the keys last, as far back as changes were kept.
func (r *run) lastWriters(ctx context.Context, keys []Key, raw []rawKey) error {
	missing := len(keys)
	for txid := r.last; txid > 0 && missing > 0; txid-- {
		sets, ok, err := r.o.Store.Changes(ctx, txid)
		switch {
		case batch.CodeOf(err) == batch.CodeStoreDamaged:
			return nil // writes cannot be attributed after it
		case err != nil:
			return err
		case !ok && r.isReset(ctx, txid):
			continue
		case !ok:
			return nil
		}
		for i := range keys {
			if keys[i].Last == 0 && writes(sets, raw[i]) {
				keys[i].Last = txid
				missing--
			}
		}
	}
	return nil
}

// isReset reports whether a txid within the replay is a reset entry, which has no kept changes.
func (r *run) isReset(ctx context.Context, txid batch.Txid) bool {
	if txid <= r.base || txid > r.o.To {
		return false
	}
	e := r.entry(ctx, txid)
	return e != nil && e.Reset
}

// writes reports whether the sets write a key or drop its window.
func writes(sets []*state.WriteSet, k rawKey) bool {
	for _, s := range sets {
		if s.State != k.state {
			continue
		}
		if slices.ContainsFunc(s.DropWindows, func(start []byte) bool { return bytes.HasPrefix(k.key, start) }) {
			return true
		}
		_, found := slices.BinarySearchFunc(s.Shards[state.ShardOf(k.key, len(s.Shards))], k.key, func(w state.Write, key []byte) int {
			return bytes.Compare(w.Key, key)
		})
		return found
	}
	return false
}

func schemasOf(snaps ...*pebblestate.Snapshot) (map[string]state.Schema, error) {
	all := map[string]state.Schema{}
	for _, s := range snaps {
		schemas, err := s.Schemas()
		if err != nil {
			return nil, err
		}
		for _, sc := range schemas {
			all[sc.Name] = sc
		}
	}
	return all, nil
}

// pair is one key with its two values; nil where there is none.
type pair struct{ key, was, is []byte }

func hasAny(pairs iter.Seq2[pair, error]) (bool, error) {
	for _, err := range pairs {
		return true, err
	}
	return false, nil
}

// differentRows yields the rows that differ between two versions of a state, in key order.
func differentRows(was, is iter.Seq2[pebblestate.Row, error]) iter.Seq2[pair, error] {
	return func(yield func(pair, error) bool) {
		nextA, stopA := iter.Pull2(was)
		defer stopA()
		nextB, stopB := iter.Pull2(is)
		defer stopB()
		a, errA, moreA := nextA()
		b, errB, moreB := nextB()
		for moreA || moreB {
			if errA != nil || errB != nil {
				if errA == nil {
					errA = errB
				}
				yield(pair{}, errA)
				return
			}
			order := 0
			switch {
			case !moreA:
				order = 1
			case !moreB:
				order = -1
			default:
				order = bytes.Compare(a.Key, b.Key)
			}
			var p pair
			if order <= 0 {
				p.key, p.was = a.Key, a.Value
			}
			if order >= 0 {
				p.key, p.is = b.Key, b.Value
			}
			if (order != 0 || !bytes.Equal(p.was, p.is)) && !yield(p, nil) {
				return
			}
			if order <= 0 {
				a, errA, moreA = nextA()
			}
			if order >= 0 {
				b, errB, moreB = nextB()
			}
		}
	}
}

// text formats the pair for a message. A row that cannot be decoded, for example because it is corrupt, is shown as
// bytes.
func (p *pair) text(s state.Schema) Key {
	k := Key{State: s.Name, Key: fmt.Sprintf("%x", p.key)}
	cols, n := query.Columns(s), len(s.Key)
	for _, side := range []struct {
		value []byte
		to    *string
	}{{p.was, &k.Want}, {p.is, &k.Got}} {
		if side.value == nil {
			continue
		}
		row, err := query.Decode(nil, s, p.key, side.value)
		if err != nil || len(row) != len(cols) {
			*side.to = fmt.Sprintf("bytes %x", side.value)
			continue
		}
		k.Key, *side.to = fields(cols[:n], row[:n]), fields(cols[n:], row[n:])
	}
	return k
}

func fields(cols []state.Column, row []value.Value) string {
	all := make([]string, len(row))
	for i, v := range row {
		all[i] = cols[i].Name + "=" + string(value.AppendText(nil, v))
	}
	return strings.Join(all, " ")
}

// writtenKeys formats the differing writes of a batch for a message.
func (r *run) writtenKeys(ks []verify.KeyDifference) []Key {
	schemas := map[string]state.Schema{}
	if snap, err := r.o.Store.Snapshot(); err == nil {
		schemas, _ = schemasOf(snap) // without a schema, key and value are shown as bytes
		snap.Close()                 //nolint:errcheck // nothing was written
	}
	for _, s := range compute.SchemasOf(r.plan) {
		if _, ok := schemas[s.Name]; !ok {
			schemas[s.Name] = s
		}
	}
	var keys []Key
	for i := range ks {
		k := &ks[i]
		s := schemas[k.State]
		key := Key{State: k.State, From: k.From, Want: writeText(s, k.Window, k.Want), Got: writeText(s, k.Window, k.Got)}
		if cols, err := query.Key(s, k.Key); err == nil && len(cols) > 0 {
			key.Key = fields(s.Key[:len(cols)], cols)
		} else {
			key.Key = fmt.Sprintf("%x", k.Key)
		}
		keys = append(keys, key)
	}
	return keys
}

// writeText describes a write, or returns "" if w is nil.
func writeText(s state.Schema, window bool, w *state.Write) string {
	if w == nil {
		return ""
	}
	value, cells := fmt.Sprintf("bytes %x", w.Value), w.Value
	if w.Op == state.Merge {
		cells, _ = aggcell.Folded(cells) // a malformed operand is shown as bytes
	}
	cols := query.Columns(s)
	if row, err := query.Decode(nil, s, w.Key, cells); err == nil && s.Kind != "" && len(row) == len(cols) {
		value = fields(cols[len(s.Key):], row[len(s.Key):])
	}
	switch {
	case window:
		return "that the window is dropped"
	case w.Op == state.Delete:
		return "that it is removed"
	case w.Op == state.Merge:
		return value + " added"
	}
	return value
}
