package runaway

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// State has a row for each state that has missed a batch. The first suspension creates it. Batches only add rows, and the
// migration that fills or drops a state removes its row.
const State = "_suspended"

// Schema describes State.
func Schema() state.Schema {
	return state.Schema{
		Name: State, Kind: "rows",
		Key:    []state.Column{{Name: "state", Type: "string"}},
		Values: []state.Column{{Name: "operator", Type: "string"}, {Name: "cause", Type: "string"}},
	}
}

// Key returns the key of the named state's row in State.
func Key(name string) []byte { return value.AppendKeyString(nil, name) }

// Record has the rows of State, by the name of the suspended state.
type Record map[string]txstate.Suspension

// Has reports whether a state is suspended.
func (r Record) Has(name string) bool {
	_, has := r[name]
	return has
}

// Rows yields the encoded keys and values.
func (r Record) Rows() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, row []byte) bool) {
		for _, name := range slices.Sorted(maps.Keys(r)) {
			row := value.AppendBinary(nil, value.StringOf(r[name].Operator))
			row = value.AppendBinary(row, value.StringOf(r[name].Cause))
			if !yield(Key(name), row) {
				return
			}
		}
	}
}

// In returns the operators that a plan must skip. It finds them by their states, so the result is still correct after
// an edit has renamed or filled the operator that caused the suspension.
func (r Record) In(p *plan.Plan) *Set {
	if len(r) == 0 || p.Outline == nil {
		return nil
	}
	var all []txstate.Suspension
	for _, x := range p.Outline.Internals {
		if i := slices.IndexFunc(x.States, r.Has); i >= 0 {
			all = append(all, txstate.Suspension{Operator: x.Name, Cause: r[x.States[i]].Cause})
		}
	}
	return NewSet(p, all...)
}

// Store is what Read needs of a database.
type Store interface {
	Snapshot() (*pebblestate.Snapshot, error)
}

// Read returns the record as of the last commit. It is nil if nothing has ever been suspended.
func Read(ctx context.Context, db Store) (Record, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	return ReadAt(ctx, snap)
}

// ReadAt is Read for a snapshot.
func ReadAt(ctx context.Context, snap *pebblestate.Snapshot) (Record, error) {
	if _, exists := snap.Schema(State); !exists {
		return nil, nil
	}
	r := Record{}
	for row, err := range snap.Scan(ctx, State, nil, nil) {
		if err != nil {
			return nil, err
		}
		name, _, err := value.DecodeKey(row.Key)
		if err != nil {
			return nil, corrupt(err)
		}
		if r[name.Str()], err = decode(row.Value); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// CheckNotSuspended fails with batch.CodeSuspended if any of the given states is suspended in a snapshot. The error
// wraps an *Error. o may be nil.
func CheckNotSuspended(ctx context.Context, snap *pebblestate.Snapshot, o *plan.Outline, states []string) error {
	if _, exists := snap.Schema(State); !exists {
		return nil
	}
	for _, name := range states {
		row, suspended, err := snap.Get(ctx, State, Key(name))
		if err != nil {
			return err
		}
		if !suspended {
			continue
		}
		cause, err := decode(row)
		if err != nil {
			return err
		}
		err = fmt.Errorf("%s is suspended: %w", o.Label(name), &Error{Suspension: cause, outline: o})
		return batch.NewError(batch.Permanent, batch.CodeSuspended, "", err, Remedy)
	}
	return nil
}

func decode(row []byte) (txstate.Suspension, error) {
	operator, rest, err := value.DecodeBinary(row)
	if err != nil {
		return txstate.Suspension{}, corrupt(err)
	}
	cause, _, err := value.DecodeBinary(rest)
	if err != nil {
		return txstate.Suspension{}, corrupt(err)
	}
	return txstate.Suspension{Operator: operator.Str(), Cause: cause.Str()}, nil
}

func corrupt(err error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "read", phrase.Errorf("%s: %w", phrase.State(State), err), remedy.Restore)
}
