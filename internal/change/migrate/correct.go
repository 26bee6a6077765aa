package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/upgrade/misread"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// doubts are what correctTable could not decide from the stored rows.
type doubts struct {
	columns []string // the columns with a misread.Doubtful value, which is kept
	// keys counts the keys that were stored in several spellings, of which the latest is not known. key is one of them.
	keys int
	key  string
}

// The states in which correctTable sorts keys, so that their number is not limited by memory.
var (
	// spellingsSchema has a row for each stored key: the corrected key and the stored one, with the latter as the value.
	spellingsSchema = state.Schema{Name: "_spellings", Kind: "opaque"}
	// winnersSchema maps each corrected key to the stored key whose rows it gets.
	winnersSchema = state.Schema{Name: "_winners", Kind: "opaque"}
)

// correctTable writes the corrected rows and timers of a table into a staged store. states lists the table's own state,
// followed by its companions.
func correctTable(ctx context.Context, into, from *pebblestate.DB, m *misread.Source, states []state.Schema) (doubts, error) {
	old, err := from.Snapshot()
	if err != nil {
		return doubts{}, err
	}
	defer old.Close() //nolint:errcheck // it only reads
	r := &correcting{ctx: ctx, into: into, old: old, table: states[0], corrector: m.NewCorrector()}
	var keyed []state.Schema
	for _, s := range states {
		switch s.Name {
		case plan.RoleLog.Of(m.Name), plan.RoleMoves.Of(m.Name):
			if err := adoptState(ctx, into, from, s); err != nil {
				return doubts{}, err
			}
			continue
		case plan.RolePositions.Of(m.Name):
			r.positions = cdc.NewStoredKeys(len(s.Key), from.Shards(), func(key []byte) ([]byte, bool, error) {
				return old.Get(ctx, s.Name, key)
			})
		}
		keyed = append(keyed, s)
	}
	if err := r.findNotText(m); err != nil {
		return doubts{}, fmt.Errorf("table %s: %w", m.Name, err)
	}
	if err := r.run(keyed); err != nil {
		return doubts{}, fmt.Errorf("table %s: %w", m.Name, err)
	}
	slices.Sort(r.doubts.columns)
	return r.doubts, nil
}

// loadState replaces the rows of a state in the staged store db with its rows in the store from.
func loadState(ctx context.Context, db, from *pebblestate.DB, s state.Schema) error {
	snap, err := from.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	if _, err := db.Load(ctx, s, snap.Scan(ctx, s.Name, nil, nil)); err != nil {
		return phrase.Errorf("%s: %w", phrase.State(s.Name), err)
	}
	return nil
}

// adoptState copies the rows and timers of a state into db. db must not have any timers of that state yet.
func adoptState(ctx context.Context, db, from *pebblestate.DB, s state.Schema) error {
	if err := loadState(ctx, db, from, s); err != nil {
		return err
	}
	snap, err := from.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	return loadWith(ctx, db, compute.TimersSchema(), func(own *pebblestate.Snapshot, put putRow) error {
		return eachRow(concat(own.Scan(ctx, compute.TimersState, nil, nil), indexRows(ctx, snap, compute.TimersState, s.Name)), put)
	})
}

// putRow takes a row, whose bytes it does not keep.
type putRow func(key, value []byte) error

func eachRow(source rows, f putRow) error {
	for row, err := range source {
		if err == nil {
			err = f(row.Key, row.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var errStopped = errors.New("the load has stopped")

// loadWith replaces a state with the rows that fill puts. fill can read the store as it was before.
func loadWith(ctx context.Context, db *pebblestate.DB, s state.Schema, fill func(before *pebblestate.Snapshot, put putRow) error) error {
	before, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer before.Close() //nolint:errcheck // it only reads
	_, err = db.Load(ctx, s, func(yield func(pebblestate.Row, error) bool) {
		err := fill(before, func(key, value []byte) error {
			if !yield(pebblestate.Row{Key: key, Value: value}, nil) {
				return errStopped
			}
			return nil
		})
		if err != nil && !errors.Is(err, errStopped) {
			yield(pebblestate.Row{}, err)
		}
	})
	return err
}

// correcting is one call of correctTable.
type correcting struct {
	ctx       context.Context
	into      *pebblestate.DB
	old       *pebblestate.Snapshot
	table     state.Schema
	corrector misread.Corrector
	positions *cdc.StoredKeys // nil unless the table follows change events
	notText   map[string]bool // by column; see misread.Source.IsNotText
	doubts    doubts
}

// findNotText fills r.notText from the table's rows.
func (r *correcting) findNotText(m *misread.Source) error {
	r.notText = map[string]bool{}
	return eachRow(r.old.Scan(r.ctx, r.table.Name, nil, nil), func(_, row []byte) error {
		for _, c := range r.table.Values {
			v, rest, err := value.ViewBinary(row)
			if err != nil {
				return fmt.Errorf("column %s: %w", c.Name, err)
			}
			if m.IsNotText(c.Name, v) {
				r.notText[c.Name] = true
			}
			row = rest
		}
		return nil
	})
}

// run corrects the states that have the table's key.
func (r *correcting) run(keyed []state.Schema) error {
	err := loadWith(r.ctx, r.into, spellingsSchema, func(_ *pebblestate.Snapshot, put putRow) error {
		return r.listSpellings(keyed, put)
	})
	if err != nil {
		return err
	}
	if err := loadWith(r.ctx, r.into, winnersSchema, r.chooseWinners); err != nil {
		return err
	}
	for _, s := range keyed {
		err := loadWith(r.ctx, r.into, s, func(own *pebblestate.Snapshot, put putRow) error { return r.moveRows(own, s.Name, put) })
		if err != nil {
			return err
		}
		err = loadWith(r.ctx, r.into, compute.TimersSchema(), func(own *pebblestate.Snapshot, put putRow) error {
			return r.moveTimers(own, s.Name, put)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *correcting) listSpellings(keyed []state.Schema, put putRow) error {
	for _, s := range keyed {
		err := eachRow(r.old.Scan(r.ctx, s.Name, nil, nil), func(stored, _ []byte) error {
			key, err := r.correctKey(stored)
			if err != nil {
				return err
			}
			return put(append(key, stored...), stored)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// chooseWinners picks one of the spellings of each key: the one that was changed last, if that is known.
func (r *correcting) chooseWinners(own *pebblestate.Snapshot, put putRow) error {
	var key, winner []byte
	doubted := false
	return eachRow(own.Scan(r.ctx, spellingsSchema.Name, nil, nil), func(both, stored []byte) (err error) {
		next, order := both[:len(both)-len(stored)], 0
		switch {
		case !bytes.Equal(next, key):
			key = append(key[:0], next...)
			order = 1
			doubted = false
		case r.positions != nil:
			if order, err = r.positions.Compare(stored, winner); err != nil {
				return err
			}
		}
		if order == 0 && !doubted {
			r.doubts.keys = r.doubts.keys + 1
			r.doubts.key = value.KeyText(key)
			doubted = true
		}
		if order < 0 {
			return nil
		}
		winner = append(winner[:0], stored...)
		return put(key, winner) // this replaces the previous winner
	})
}

func (r *correcting) moveRows(own *pebblestate.Snapshot, name string, put putRow) error {
	holdsRows := name == r.table.Name || name == plan.RoleMirror.Of(r.table.Name)
	return eachRow(own.Scan(r.ctx, winnersSchema.Name, nil, nil), func(key, stored []byte) error {
		row, ok, err := r.old.Get(r.ctx, name, stored)
		switch {
		case err != nil:
		case ok && holdsRows:
			row, err = r.correct(r.table.Values, row, value.ViewBinary, value.AppendBinary)
		case !ok && name == plan.RolePositions.Of(r.table.Name) && !bytes.Equal(key, stored): // it may be in another shard now
			row, err = r.positions.Own(stored)
			ok = row != nil
		}
		if err != nil || !ok {
			return err
		}
		return put(key, row)
	})
}

func (r *correcting) moveTimers(own *pebblestate.Snapshot, name string, put putRow) error {
	if err := eachRow(own.Scan(r.ctx, compute.TimersState, nil, nil), put); err != nil {
		return err
	}
	return eachRow(indexRows(r.ctx, r.old, compute.TimersState, name), func(timer, empty []byte) error {
		wake, stored, err := compute.ParseTimerKey(timer)
		if err != nil {
			return err
		}
		key, err := r.correctKey(stored)
		if err != nil {
			return err
		}
		winner, _, err := own.Get(r.ctx, winnersSchema.Name, key)
		if err != nil || !bytes.Equal(winner, stored) {
			return err
		}
		return put(compute.TimerKey(name, wake, key), empty)
	})
}

func (r *correcting) correctKey(stored []byte) ([]byte, error) {
	return r.correct(r.table.Key, stored, value.ViewKey, value.AppendKey)
}

// correct returns a copy of an encoded key or row with the right values. It keeps what follows the columns.
func (r *correcting) correct(
	columns []state.Column, b []byte, decode func([]byte) (value.Value, []byte, error), encode func([]byte, value.Value) []byte,
) (out []byte, err error) {
	for _, c := range columns {
		var stored value.Value
		if stored, b, err = decode(b); err != nil {
			return nil, fmt.Errorf("column %s: %w", c.Name, err)
		}
		v, verdict := r.corrector(c.Name, stored)
		if verdict == misread.Corrected && r.notText[c.Name] {
			v, verdict = stored, misread.Doubtful
		}
		if verdict == misread.Doubtful && !slices.Contains(r.doubts.columns, c.Name) {
			r.doubts.columns = append(r.doubts.columns, c.Name)
		}
		out = encode(out, v)
	}
	return append(out, b...), nil
}
