package plandiff

import (
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// dropFields marks the fields of Decisions.DropFields in the types of the previous definition.
func (r *resolver) dropFields() error {
	var errs []error
	for i, f := range r.d.DropFields {
		if !slices.Contains(r.d.DropFields[:i], f) {
			errs = append(errs, r.dropField(f))
		}
	}
	return errors.Join(errs...)
}

func (r *resolver) dropField(f plan.StoredField) error {
	if r.is.State(f.State) == nil {
		return r.noSuchState(f.State, "the pipeline", statesIn(r.is.States))
	}
	r.was.Types.States[f.State] = slices.Clone(r.was.Types.States[f.State])
	dropped := false
	for _, e := range typeEdits(&r.was, &r.is, f.State) {
		marked, found := shape.Drop(e.Was.Shape, e.Is.Shape, f.Path)
		if !found {
			continue
		}
		if obstacle := e.Is.Fixed; obstacle != "" {
			return phrase.Errorf("%s cannot drop the field %s: %s; rebuild it instead", phrase.State(f.State), f.Path, obstacle)
		}
		if !isLongList(&r.was, f) { // editAggregates removes that, with its chunks
			e.Was.Shape = marked
		}
		dropped = true
	}
	if !dropped {
		return phrase.Errorf("%s stores no field %s that has been removed from its Go type", phrase.State(f.State), f.Path)
	}
	r.step(Step{
		Action: ActionDropField, Kind: "field", Subject: f.String(), Name: f.String(), Means: "its values are deleted",
	})
	return nil
}

// isLongList reports whether a field is an aggregate whose values can be stored in chunks.
func isLongList(was *plan.Definition, f plan.StoredField) bool {
	isList := func(c state.Column) bool { return strings.EqualFold(c.Name, f.Path) && aggfunc.HoldsLongList(c) }
	s := was.State(f.State)
	return s != nil && slices.ContainsFunc(s.Schema.Values, isList)
}

// CanDrop reports whether Decisions.DropFields can name a field of the type. e may be nil.
func (e *TypeEdit) CanDrop(was *plan.Definition, f plan.StoredField) bool {
	if e == nil {
		return false
	}
	_, found := shape.Drop(e.Was.Shape, e.Is.Shape, f.Path)
	return found && e.Is.Fixed == "" && !isLongList(was, f)
}

// addDropFields deletes the fields that the types of the open states have lost, unless those need a function anyway.
func (s Suggester) addDropFields(d *Decisions, r *Resolution) bool {
	before := len(d.DropFields)
	for _, open := range r.Open {
		for _, f := range lostFields(&s.Was, &s.Is, open.Name) {
			if open.Kind == State && !slices.Contains(d.DropFields, f) {
				d.DropFields = append(slices.Clip(d.DropFields), f)
			}
		}
	}
	if len(d.DropFields) == before {
		return false
	}
	r, err := s.resolve(*d)
	return err == nil && !slices.ContainsFunc(r.Open, func(open Difference) bool {
		return open.Need == Convert && len(lostFields(&s.Was, &s.Is, open.Name)) > 0
	})
}

// lostFields returns the fields that a state's types no longer have room for. It leaves out a type that also gains a
// field, because that may need their values.
func lostFields(was, is *plan.Definition, name string) (all []plan.StoredField) {
	for _, e := range typeEdits(was, is, name) {
		for _, path := range e.Lost {
			if f := (plan.StoredField{State: name, Path: path}); !e.Has(shape.Adds) && e.CanDrop(was, f) {
				all = append(all, f)
			}
		}
	}
	return all
}
