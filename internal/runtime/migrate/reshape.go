package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/packing"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// reshapes lists the states whose Go values are rewritten. A pipeline in Go is not reloaded, so no batch runs meanwhile.
func (f *filling) reshapes(ctx context.Context) (all []rewrite, _ error) {
	if len(f.r.Reshaped) == 0 {
		return nil, nil
	}
	snap, err := f.env.Host.Snapshot()
	if err != nil {
		return nil, err
	}
	f.closers = append(f.closers, snap)
	schemas := compute.SchemasOf(f.Plan)
	for _, owner := range slices.Sorted(maps.Keys(f.r.Reshaped)) {
		rewriters := f.Plan.Reshaper(owner, f.r.Reshaped[owner])
		for _, s := range schemas {
			if rewriters[s.Name] == nil {
				continue
			}
			r := &reshaper{snap: snap, stored: f.edits.oldName(s.Name), schema: s, rewrite: rewriters[s.Name]}
			r.owner = f.edits.oldName(owner)
			convert := func(key, row []byte) ([]byte, error) {
				row, err := r.row(ctx, key, row)
				if errors.Is(err, plan.ErrRowDeleted) && !slices.Contains(f.edits.Thinned, s.Name) {
					f.edits.Thinned = append(f.edits.Thinned, s.Name)
				}
				return row, err
			}
			all = append(all, rewrite{s, convert})
		}
	}
	return all, nil
}

// reshaper rewrites the rows of one state.
type reshaper struct {
	snap    *pebblestate.Snapshot
	stored  string // the state's name in snap
	owner   string // that of its owner
	schema  state.Schema
	rewrite plan.RewriteRow
}

func (r *reshaper) get(ctx context.Context, key []byte) ([]byte, bool, error) {
	return r.snap.Get(ctx, r.stored, key)
}

// row rewrites a stored row, which may hold the packed values of many keys.
func (r *reshaper) row(ctx context.Context, key, row []byte) ([]byte, error) {
	packed := bytes.HasPrefix(key, packing.Prefix(&r.schema))
	each := func(key, val []byte) ([]byte, error) { return r.value(ctx, key, val, packed) }
	if !packed {
		return each(key, row)
	}
	directory := packing.DirectoryOf(&r.schema, key)
	if directory == nil { // the row is a directory
		return row, nil
	}
	return packing.Rewrite(ctx, r.get, directory, key, row, each)
}

func (r *reshaper) value(ctx context.Context, key, val []byte, packed bool) ([]byte, error) {
	get := func(key []byte) ([]byte, bool, error) { return r.get(ctx, key) }
	getOwner := func(key []byte) ([]byte, bool, error) { return r.snap.Get(ctx, r.owner, key) }
	val, err := r.rewrite(plan.StoredRow{Key: key, Value: val, Shards: r.snap.Shards(), Get: get, GetOwner: getOwner, Packed: packed})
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
