package migrate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// indexes returns the engine's states whose keys begin with the name of another state. Their rows follow that state.
func indexes() []state.Schema {
	return []state.Schema{compute.WindowsSchema(), compute.TimersSchema(), compute.CutoffsSchema()}
}

// maxIndexWrites bounds the bytes of an index that the last write of a migration changes.
const maxIndexWrites = 2 << 20

// updateIndex brings an index in line with the states. If few of its rows change, it returns those writes, so that the
// rows of other states cost nothing. Otherwise it fills the whole index. The slots of a cluster take any number of writes.
func (f *switchRows) updateIndex(index state.Schema) (writes []state.Write, _ error) {
	stored, err := f.was.Schemas()
	if err != nil {
		return nil, err
	}
	errMany, size := errors.New("too many writes"), 0
	add := func(op state.Op) putRow {
		return func(key, val []byte) error {
			writes = append(writes, state.Write{Op: op, Key: key, Value: val})
			size = size + len(key) + len(val)
			if size > maxIndexWrites || !definition.Holds(stored)(index.Name) {
				return errMany
			}
			return nil
		}
	}
	var leaving, renamed []rows
	for _, name := range f.leaving(index.Name) {
		leaving = append(leaving, indexRows(f.ctx, f.was, index.Name, name))
	}
	for _, name := range slices.Sorted(maps.Keys(f.Duplicates)) {
		if !f.fills(name) {
			renamed = append(renamed, f.underName(index.Name, f.Duplicates[name], name))
		}
	}
	for _, old := range slices.Sorted(maps.Keys(f.Rename)) {
		if name := f.Rename[old]; !f.fills(name) && !slices.Contains(f.Thinned, name) {
			renamed = append(renamed, f.underName(index.Name, old, name))
		}
	}
	entering := concat(concat(renamed...), f.filledIndexRows(index.Name), f.thinnedIndexRows(index.Name))
	if index.Name == compute.CutoffsSchema().Name {
		entering = concat(withoutStates(entering, slices.Sorted(maps.Keys(f.Cutoffs))), cutoffRows(f.Cutoffs))
	}
	if index.Name == compute.TimersState {
		entering = f.withMovedTimers(entering)
	}
	if index.Name == compute.WindowsSchema().Name {
		entering = f.withUnsentWindows(entering)
	}
	if f.slots != nil && f.isInSlots(index.Name) && definition.Holds(stored)(index.Name) {
		return nil, f.updateInSlots(index.Name, concat(leaving...), entering)
	}
	err = eachRow(concat(leaving...), add(state.Delete))
	if err == nil {
		err = eachRow(entering, add(state.Set))
	}
	if !errors.Is(err, errMany) {
		return writes, err
	}
	f.fill(index, concat(withoutStates(f.scan(f.was, index.Name), f.leaving(index.Name)), entering))
	return nil, nil
}

// leaving lists the states whose existing rows are removed from an index: the dropped, renamed, thinned and filled ones,
// and those whose cutoff, timers or windows are replaced.
func (f *switchRows) leaving(index string) []string {
	names := slices.Concat(f.Drop, f.Thinned, slices.Collect(maps.Keys(f.Rename))) // order: sorted below
	for _, s := range f.Filled {
		names = append(names, s.Name)
	}
	if index == compute.CutoffsSchema().Name {
		names = append(names, slices.Sorted(maps.Keys(f.Cutoffs))...)
	}
	if index == compute.TimersState {
		names = append(names, f.Timers...)
	}
	if index == compute.WindowsSchema().Name {
		names = append(names, f.Unsent...)
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// indexRows yields the rows that an index has for one state.
func indexRows(ctx context.Context, snap *pebblestate.Snapshot, index, name string) rows {
	prefix := value.AppendKeyString(nil, name)
	return snap.Scan(ctx, index, prefix, enc.PrefixEnd(prefix))
}

// delayOf returns by how much the windows of a kept state move.
func (m *Edits) delayOf(name string) time.Duration {
	for _, w := range m.Rewrites {
		if w.Is.Rows.Name == name {
			return w.Delay
		}
	}
	return 0
}

// underName yields the rows that an index has for a stored state, as those of the state that takes its rows.
func (f *switchRows) underName(index, old, name string) rows {
	var delay time.Duration
	if index == compute.WindowsSchema().Name {
		delay = f.delayOf(name)
	}
	lead := len(value.AppendKeyString(nil, old))
	return mapped(indexRows(f.ctx, f.was, index, old), func(row pebblestate.Row) (pebblestate.Row, error) {
		rest, err := aggregate.MoveWindow(row.Key[lead:], delay)
		row.Key = append(value.AppendKeyString(nil, name), rest...)
		return row, err
	})
}

// filledIndexRows yields the rows that an index has for the filled states.
func (f *switchRows) filledIndexRows(index string) rows {
	var parts []rows
	for _, s := range f.Filled {
		parts = append(parts, indexRows(f.ctx, f.from(s.Name), index, s.Name))
		if _, resent := f.Resend[s.Name]; resent && index == compute.TimersState {
			parts = append(parts, timersAtOnce(s.Name, f.filledRows(s.Name)))
		}
	}
	return concat(parts...)
}

func cutoffRows(cutoffs plan.Cutoffs) rows {
	return func(yield func(pebblestate.Row, error) bool) {
		for _, name := range slices.Sorted(maps.Keys(cutoffs)) {
			key, row := compute.CutoffRow(name, cutoffs[name])
			if !yield(pebblestate.Row{Key: key, Value: row}, nil) {
				return
			}
		}
	}
}

// thinnedIndexRows yields the rows that an index has for the thinned states, without the timers of deleted keys.
func (f *switchRows) thinnedIndexRows(index string) rows {
	var parts []rows
	for _, name := range f.Thinned {
		parts = append(parts, mapped(f.underName(index, f.oldName(name), name), func(row pebblestate.Row) (pebblestate.Row, error) {
			if index != compute.TimersState {
				return row, nil
			}
			_, key, err := compute.ParseTimerKey(row.Key)
			if err != nil {
				return row, err
			}
			if _, exists, err := f.from(name).Get(f.ctx, name, key); err != nil || exists {
				return row, err
			}
			return row, plan.ErrRowDeleted
		}))
	}
	return concat(parts...)
}

// withoutStates yields the rows of an index that belong to none of the given states.
func withoutStates(index rows, states []string) rows {
	return mapped(index, func(row pebblestate.Row) (pebblestate.Row, error) {
		name, _, err := value.ViewKey(row.Key)
		if err == nil && slices.Contains(states, name.Str()) {
			err = plan.ErrRowDeleted
		}
		return row, err
	})
}
