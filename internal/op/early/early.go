// Package early keeps the early results of a windowed aggregate a minimum interval apart. Its exchange follows that of the
// aggregate, and has the same keys: a window and a group, or only a group for sessions. It takes and emits each result as
// a keyedwindow.Row. The rows of tumbling and sliding windows have no bounds, and are of kind Merged if they are deleted.
//
// # Stored layout
//
// A key has a value for one interval after its last early results. It is the varint batch time at which the interval ends,
// and then each change that is held back: a byte with its kind, and the varint start and end of its session. The cells stay
// in the aggregate's state, so an edit of its columns does not concern this one.
//
// Once a key has more than 64 such changes, they are in an opstate.Map until the interval ends. The time is then followed
// by the byte 0xff, the uvarint number of the next change, the uvarint length of the longest removed session, and the map.
// An entry has the start and the end as its key, and the kind and the uvarint number of the change as its value.
package early

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// Operator emits the first early result of a key at once. It holds back further ones until Interval has passed in batch
// time, and then emits the latest. All other results pass at once.
type Operator struct {
	Interval time.Duration `edit:"usable"`

	results  string // the aggregate's state
	sessions bool
	// inOneValue turns the map of changes off. Tests compare it with this layout.
	inOneValue bool

	indexed    indexedChanges
	nextNumber uint64

	changes  []change       // of indexed changes, only those that the batch needs
	index    map[bounds]int // of changes
	merged   []bounds       // the sessions that the batch has removed, in the aggregate's order
	urgent   []bounds       // see listUrgent
	held     []change       // those that remain after the batch
	rows     keyedwindow.Output
	val, buf []byte
}

type bounds struct{ start, end int64 }

// overlapsAny reports whether b overlaps one of some bounds. It may miss one unless their starts and their ends ascend.
func (b bounds) overlapsAny(all []bounds) bool {
	after := sort.Search(len(all), func(i int) bool { return all[i].start >= b.end })
	return after > 0 && all[after-1].end > b.start
}

// change is the latest row of a window that has not been emitted.
type change struct {
	bounds
	kind   changeKind
	number uint64 // changes are emitted in this order
	row    []byte // nil if it is from an earlier batch
}

// changeKind says what has happened to a window. Stores have the first three numbers.
type changeKind byte

const (
	updated changeKind = iota
	added              // updated, and no result with these bounds has been emitted
	removed
	urgent  // the row is not early
	settled // nothing remains to be emitted
)

// Key implements plan.Operator.
func (o *Operator) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, _ error) {
	until, err := o.load(c, old)
	if err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	holds := until > c.Now
	for _, d := range deltas {
		if err := o.take(c, d, holds); err != nil {
			return nil, false, err
		}
	}
	hasEmittedEarly, err := o.release(c, key, holds)
	if err != nil {
		return nil, false, err
	}
	if hasEmittedEarly {
		until = opstate.Plus(c.Now, int64(o.Interval))
	}
	return o.store(c, until), until > c.Now, nil
}

// take records a row of the aggregate.
func (o *Operator) take(c *plan.KeyContext, delta []byte, holds bool) error {
	r, err := keyedwindow.ReadRow(delta)
	if err != nil {
		return err
	}
	if r.Kind == keyedwindow.Late {
		return c.Emit(delta)
	}
	next := change{bounds: bounds{r.Start, r.End}, row: delta}
	if o.indexed.isUsed {
		o.takeOutAt(c, next.bounds)
	}
	i, isKnown := o.index[next.bounds]
	if r.Kind == keyedwindow.Merged {
		o.merged = append(o.merged, next.bounds)
	}
	wasAdded := isKnown && o.changes[i].kind == added
	switch {
	case r.Kind == keyedwindow.Final || r.Timing > window.Early:
		next.kind = urgent
	case r.Kind == keyedwindow.Merged && wasAdded:
		next.kind = settled
	case r.Kind == keyedwindow.Merged:
		next.kind = removed
	case wasAdded || !isKnown && holds && next.overlapsAny(o.merged):
		// Open sessions never overlap, so this one has replaced the removed one. Knowing that keeps the list short while a
		// session grows.
		next.kind = added
	}
	if isKnown {
		next.number = o.changes[i].number
		o.changes[i] = next
	} else {
		o.addLast(next)
	}
	return nil
}

// addLast adds a change that is emitted after all known ones.
func (o *Operator) addLast(next change) {
	next.number = o.nextNumber
	o.nextNumber++
	o.add(next)
}

func (o *Operator) add(next change) {
	o.index[next.bounds] = len(o.changes)
	o.changes = append(o.changes, next)
}

// listUrgent lists the bounds of the urgent changes by their starts. Each gets the latest end so far, so that the ends
// ascend too.
func (o *Operator) listUrgent() {
	o.urgent = o.urgent[:0]
	for _, x := range o.changes {
		if x.kind == urgent {
			o.urgent = append(o.urgent, x.bounds)
		}
	}
	slices.SortFunc(o.urgent, func(a, b bounds) int { return cmp.Compare(a.start, b.start) })
	for i := 1; i < len(o.urgent); i++ {
		o.urgent[i].end = max(o.urgent[i].end, o.urgent[i-1].end)
	}
}

// release emits the changes, removals first. If the operator holds, it emits only the urgent ones and the removals of the
// sessions that those replace.
func (o *Operator) release(c *plan.KeyContext, key []byte, holds bool) (hasEmittedEarly bool, _ error) {
	o.listUrgent()
	if o.indexed.isUsed {
		if holds {
			o.takeOutReplaced(c)
		} else {
			o.takeOutAll(c)
		}
		slices.SortFunc(o.changes, func(a, b change) int { return cmp.Compare(a.number, b.number) })
	}
	for _, removals := range [...]bool{true, false} {
		for i := range o.changes {
			x := &o.changes[i]
			if x.kind == settled || removals != (x.kind == removed) {
				continue
			}
			if holds && x.kind != urgent && (x.kind != removed || !x.overlapsAny(o.urgent)) {
				continue
			}
			if err := o.emit(c, key, x); err != nil {
				return false, err
			}
			hasEmittedEarly = hasEmittedEarly || x.kind == updated || x.kind == added
			x.kind = settled
		}
	}
	return hasEmittedEarly, nil
}

func (o *Operator) emit(c *plan.KeyContext, key []byte, x *change) error {
	if x.row != nil {
		return c.Emit(x.row)
	}
	r := keyedwindow.Row{Kind: keyedwindow.Merged, Timing: window.Early, Start: x.start, End: x.end}
	if x.kind != removed {
		if o.sessions {
			key = o.rows.RowKey(x.start, x.end, key)
		}
		cells, exists, err := c.State(o.results).Get(context.Background(), key)
		if !exists {
			return err
		}
		r.Kind = keyedwindow.Update
		r.Cells = cells
	}
	o.buf = keyedwindow.AppendRow(o.buf[:0], r)
	return c.Emit(o.buf)
}

// load reads a value, which may be nil, and returns the end of its interval.
func (o *Operator) load(c *plan.KeyContext, val []byte) (until int64, _ error) {
	if o.index == nil {
		o.index = map[bounds]int{}
	}
	for _, x := range o.changes {
		delete(o.index, x.bounds)
	}
	clear(o.changes)
	o.changes = o.changes[:0]
	o.merged = o.merged[:0]
	o.nextNumber = 0
	o.indexed.isUsed = false
	if val == nil {
		return plan.NoWake, nil
	}
	r := enc.NewReader(val)
	until = r.Varint()
	for len(r.Rest()) > 0 && r.Err() == nil {
		if kind := r.Byte(); kind == indexedMark {
			o.loadIndexed(c, r)
		} else {
			o.addLast(change{kind: changeKind(kind), bounds: bounds{r.Varint(), r.Varint()}})
		}
	}
	return until, r.Done()
}

func (o *Operator) store(c *plan.KeyContext, until int64) []byte {
	o.held = slices.DeleteFunc(append(o.held[:0], o.changes...), func(x change) bool { return x.kind == settled })
	o.val = enc.AppendVarint(o.val[:0], until)
	if o.indexed.isUsed || len(o.held) > maxListedChanges && !o.inOneValue {
		o.val = o.storeIndexed(c, o.val)
		return o.val
	}
	for _, x := range o.held {
		o.val = enc.AppendVarint(enc.AppendVarint(append(o.val, byte(x.kind)), x.start), x.end)
	}
	return o.val
}

// Wake implements plan.Operator.
func (*Operator) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *Operator) DescribeRetention() (waiting, output string) {
	return plan.KeptFor(o.Interval, "of batch time after an early result"), ""
}

// Holds implements plan.Holding. Besides new values, the removals of sessions wait here, which nothing would repeat.
func (*Operator) Holds(*plan.State) (plan.Holder, bool) {
	return plan.Holder{Item: "early result", Timing: "interval", IsSensitive: true, IsUntimed: true}, true
}

// HarmOfGap implements plan.Remembering. Without earlier input, the operator only emits its next results sooner.
func (*Operator) HarmOfGap() string { return "" }
