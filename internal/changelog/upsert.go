package changelog

import (
	"bytes"
	"cmp"

	"github.com/tridentd/tridentd/internal/enc"
	"github.com/tridentd/tridentd/internal/plan"
)

// Upsert reduces the changes of a key to at most one Change for each batch: the insert of the key's current row, or the
// retraction of its last one.
//
// A key that is unique in the source can still have two rows for a while, when one row takes the key before the change
// that frees it arrives from another partition. The retraction of the older row must not delete the key then, so Upsert
// keeps all rows. The current row is the newest; if that is retracted, the least of the others takes its place.
type Upsert struct {
	noTimers

	index    index
	changes  []Change
	val, out []byte
}

// Key implements plan.Operator. The value is the current row, the highest node number, and a multiset of the others.
func (o *Upsert) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	var before, root []byte
	var lastID uint64
	if old != nil {
		r := enc.NewReader(old)
		if before, lastID, root = r.Bytes(), r.Uvarint(), r.Rest(); r.Err() != nil {
			return nil, false, r.Err()
		}
	}
	if o.changes, err = ReadChanges(o.changes[:0], deltas...); err != nil {
		return nil, false, err
	}
	o.index.begin(c, key, lastID)
	k := keyRows{current: before, exists: old != nil, others: multiset{o.index.Open(root, bytes.Compare)}}
	for _, change := range o.changes {
		if err := k.apply(change); err != nil {
			return nil, false, cmp.Or(o.index.Err, err)
		}
	}
	root = k.others.Save()
	o.val = append(enc.AppendUvarint(enc.AppendBytes(o.val[:0], k.current), o.index.LastID), root...)
	switch {
	case k.exists && (old == nil || !bytes.Equal(before, k.current)):
		o.out = Change{Row: k.current}.Append(o.out[:0])
		err = c.Emit(o.out)
	case !k.exists && old != nil:
		o.out = Change{Retract: true, Row: before}.Append(o.out[:0])
		err = c.Emit(o.out)
	}
	return o.val, k.exists, cmp.Or(o.index.Err, err)
}

// Keeps implements plan.Keeping.
func (*Upsert) Keeps() (waiting, output string) { return "all rows, until they are retracted", "" }

// keyRows are the rows of one key. There are no others unless the current one exists.
type keyRows struct {
	current []byte
	exists  bool
	others  multiset
}

func (k *keyRows) apply(c Change) (err error) {
	switch {
	case !c.Retract:
		if k.exists {
			_, err = k.others.add(k.current, false)
		}
		k.current, k.exists = c.Row, true
	case !k.exists || !bytes.Equal(c.Row, k.current):
		_, err = k.others.add(c.Row, true)
	default:
		k.exists = false
		for row := range k.others.All() {
			k.current, k.exists = row, true
			break
		}
		if k.exists {
			_, err = k.others.add(k.current, true)
		}
	}
	return err
}
