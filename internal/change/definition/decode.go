package definition

import (
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade/convert"
	"github.com/tridentd/tridentd/pebblestate"
)

// decoded is a stored definition with the hash of its encoded form. It is never modified.
type decoded struct {
	hash       uint64
	definition plan.Definition
}

// lastDecoded caches the most recently decoded definition. Many checks need the stored definition, and during a reload
// batches wait for those checks.
var lastDecoded atomic.Pointer[decoded]

// decodeShared returns a stored definition as it is. The caller must not modify it.
func decodeShared(stored []byte) (*plan.Definition, error) {
	last := lastDecoded.Load()
	hash := xxhash.Sum64(stored)
	if last == nil || last.hash != hash {
		d, err := unmarshal(stored)
		if err != nil {
			return nil, err
		}
		last = &decoded{hash: hash, definition: d}
		lastDecoded.Store(last)
	}
	return &last.definition, nil
}

// PlanReader is the part of a pebblestate.DB that holds the stored plan.
type PlanReader interface {
	Plan(ctx context.Context) (pebblestate.Plan, bool, error)
}

// storedPlan is db.Plan without a copy of the definition, which can have megabytes. The caller must not modify it.
func storedPlan(ctx context.Context, db PlanReader) (_ pebblestate.Plan, known bool, _ error) {
	store, isStore := db.(*pebblestate.DB)
	if !isStore || ctx.Err() != nil {
		return db.Plan(ctx)
	}
	snap, err := store.Snapshot()
	if err != nil {
		return pebblestate.Plan{}, false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	sum, encoded, err := pebblestate.PlanOf(snap)
	return pebblestate.Plan{Sum: sum, Definition: encoded}, err == nil && encoded != nil, err
}

// readDefinition returns the definition of a store, encoded and as decodeShared does. The latter is nil if it has none.
func readDefinition(ctx context.Context, db PlanReader) (pebblestate.Plan, *plan.Definition, error) {
	encoded, known, err := storedPlan(ctx, db)
	if err != nil || !known {
		return encoded, nil, err
	}
	d, err := decodeShared(encoded.Definition)
	if err != nil {
		return encoded, nil, undecodable(encoded.Sum, err)
	}
	return encoded, d, nil
}

// Recorded returns the definition of a store as it is, or an empty one. The caller must not modify it.
func Recorded(ctx context.Context, db PlanReader) (*plan.Definition, error) {
	_, d, err := readDefinition(ctx, db)
	return cmp.Or(d, new(plan.Definition)), err
}

// RecordedAt is Recorded for a snapshot.
func RecordedAt(snap *pebblestate.Snapshot) (*plan.Definition, error) {
	sum, encoded, err := pebblestate.PlanOf(snap)
	if err != nil || encoded == nil {
		return new(plan.Definition), err
	}
	d, err := decodeShared(encoded)
	if err != nil {
		return new(plan.Definition), undecodable(sum, err)
	}
	return d, nil
}

// amend stores a definition again, after an edit that does not change its plan. It does nothing if the store has none.
// It does not use Decode, because the store may not be converted yet.
func amend(ctx context.Context, db Store, edit func(*plan.Definition)) error {
	stored, known, err := db.Plan(ctx)
	if err != nil || !known {
		return err
	}
	d, err := unmarshal(stored.Definition)
	if err != nil {
		return undecodable(stored.Sum, err)
	}
	edit(&d)
	return db.SetPlan(ctx, PlanFor(stored.Sum, d))
}

// definitionWith returns the stored definition of the plan with a hash, as it is. It is nil if the store lacks it.
func (f *Facts) definitionWith(sum uint64) (*plan.Definition, error) {
	stored, known, err := f.db.PlanWith(f.ctx, sum)
	if err != nil || !known {
		return nil, err
	}
	d, err := unmarshal(stored.Definition)
	if err != nil {
		return nil, undecodable(sum, err)
	}
	return &d, nil
}

// Decode reads a stored definition. It describes the states as they are after conversion to the current format. The
// caller may modify the result, except for the elements of its states' Joins and the bytes of its encoded plans.
func Decode(stored []byte) (plan.Definition, error) {
	shared, err := decodeShared(stored)
	if err != nil {
		return plan.Definition{}, err
	}
	return copyOf(shared), nil
}

// copyOf is Decode for a result of decodeShared.
func copyOf(shared *plan.Definition) plan.Definition {
	d := *shared
	d.States = nil
	d.Roles = nil
	unshare(reflect.ValueOf(&d).Elem())
	d.Roles = shared.Roles // RecoverRoles copies them
	d.States = slices.Clone(shared.States)
	for i := range d.States {
		unshareState(&d.States[i])
	}
	convert.Redefine(&d)
	d.RecoverRoles(nil)
	return d
}

// unshareState is unshare for all of a state but its Joins. States are most of a definition, so it avoids reflection.
func unshareState(s *plan.StateDefinition) {
	s.Schema.Key = slices.Clone(s.Schema.Key)
	s.Schema.Values = slices.Clone(s.Schema.Values)
	if s.Schema.Window != nil {
		s.Schema.Window = new(*s.Schema.Window)
	}
	s.Paths = slices.Clone(s.Paths)
	for i := range s.Paths {
		s.Paths[i].Steps = slices.Clone(s.Paths[i].Steps)
	}
	s.Tables = slices.Clone(s.Tables)
	s.Versions = slices.Clone(s.Versions)
	s.Cells = slices.Clone(s.Cells)
}

// unshare replaces the slices, maps and pointers in a value that was decoded from JSON with copies.
func unshare(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.CanSet(), v.Type() == reflect.TypeFor[json.RawMessage]():
	case kind == reflect.Struct:
		fields := v.NumField() // Value.Fields would also describe each, which is slow
		for i := range fields {
			unshare(v.Field(i))
		}
	case kind == reflect.Pointer && !v.IsNil():
		v.Set(unshared(v.Elem()).Addr())
	case kind == reflect.Slice && !v.IsNil():
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		if element := v.Type().Elem().Kind(); element == reflect.Uint8 || element == reflect.String {
			return
		}
		for i := range v.Len() {
			unshare(v.Index(i))
		}
	case kind == reflect.Map && !v.IsNil():
		own := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, element := range v.Seq2() {
			own.SetMapIndex(key, unshared(element))
		}
		v.Set(own)
	}
}

func unshared(v reflect.Value) reflect.Value {
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	unshare(own)
	return own
}
