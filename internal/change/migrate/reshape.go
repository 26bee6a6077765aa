package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// addReshapes adds the steps for the states whose Go values or maps are rewritten. A pipeline in Go is not reloaded, so no
// batch runs meanwhile.
func (f *filling) addReshapes(ctx context.Context) error {
	if len(f.r.Reshaped) == 0 {
		return nil
	}
	snap, err := f.env.Host.Snapshot()
	if err != nil {
		return err
	}
	f.closers = append(f.closers, snap)
	schemas := compute.SchemasOf(f.Plan)
	for _, owner := range slices.Sorted(maps.Keys(f.r.Reshaped)) {
		rewriters := f.Plan.Reshaper(owner, f.r.Reshaped[owner])
		for _, s := range schemas {
			r := &reshaper{snap: snap, stored: f.edits.oldName(s.Name), schema: s, rewrite: rewriters[s.Name]}
			r.owner = f.edits.oldName(owner)
			if edits, editsMaps := f.r.MapEdits[owner]; editsMaps && s.Name == plan.RoleTimers.Of(owner) {
				r.rekey = updater.EditMaps(edits, len(s.Key))
			}
			if err := f.addReshape(ctx, r); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *filling) addReshape(ctx context.Context, r *reshaper) error {
	name := r.schema.Name
	isCopied := f.edits.stagedIn(name) != nil // from its database
	if r.rewrite == nil && r.rekey == nil || isCopied {
		return nil
	}
	convert := func(key, row []byte) (_, _ []byte, err error) {
		if r.rekey != nil {
			key, err = r.rekey(key)
		}
		if r.rewrite != nil && err == nil {
			row, err = r.value(ctx, key, row)
		}
		if errors.Is(err, plan.ErrRowDeleted) && !slices.Contains(f.edits.Thinned, name) {
			f.edits.Thinned = append(f.edits.Thinned, name)
		}
		return key, row, err
	}
	m, err := f.newMapping(ctx, name, r.schema, f.r.Roles.Owner(name), convert)
	if err == nil {
		m.Unpack(&r.schema)
	}
	return err
}

// reshaper rewrites the rows of one state.
type reshaper struct {
	snap    *pebblestate.Snapshot
	stored  string // the state's name in snap
	owner   string // that of its owner
	schema  state.Schema
	rekey   func(key []byte) ([]byte, error) // nil unless maps are dropped or renamed
	rewrite plan.RewriteRow                  // nil unless values change; it gets the new keys
}

func (r *reshaper) value(ctx context.Context, key, val []byte) ([]byte, error) {
	row := paging.StoredRow(ctx, r.snap, r.stored, r.owner)
	row.Key = key
	row.Value = val
	val, err := r.rewrite(row)
	if err == nil || errors.Is(err, plan.ErrRowDeleted) || ctx.Err() != nil {
		return val, err
	}
	e, ok := errors.AsType[*batch.Error](err)
	if !ok {
		e = phrase.NewError(batch.Permanent, batch.CodePlanChanged, "migrate", err, phrase.Of(
			"the store is unchanged: undo the edit of the type, convert its values with engine.Convert, or rebuild the state; "+
				"if a removed field returns with another type, delete its earlier values with %s",
			cmdline.DropField.Placeholder("STATE:FIELD")))
	}
	if !state.IsIndexKey(key) {
		e.Err = fmt.Errorf("key %s: %w", value.KeyText(key), e.Err)
	}
	return nil, e
}
