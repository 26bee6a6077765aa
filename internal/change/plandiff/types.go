package plandiff

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file compares the Go types that two definitions store. See docs/adr/0061-stored-types-have-shapes.md.

// TypeEdit is what has happened to one of the Go types in a state.
type TypeEdit struct {
	Was, Is *plan.StoredType
	*shape.Edit
	input *TypeEdit // of the type that Is.FoldedFrom names; nil if the state has stored none
}

// typeEdits compares the types that both definitions have in a state, whether or not they have changed.
func typeEdits(was, is *plan.Definition, name string) (all []*TypeEdit) {
	before, after := was.Types.States[name], is.Types.States[name]
	for i := range after {
		old := before.Named(after[i].Name)
		if old == nil && len(before) == len(after) && isRenamedAggregate(&before[i], &after[i], after) {
			old = &before[i]
		}
		if old != nil {
			all = append(all, &TypeEdit{Was: old, Is: &after[i], Edit: shape.Compare(old.Shape, after[i].Shape)})
		}
	}
	for _, e := range all {
		if i := slices.IndexFunc(all, func(o *TypeEdit) bool { return o.Is.Name == e.Is.FoldedFrom }); i >= 0 {
			e.input = all[i]
		}
	}
	return all
}

// isRenamedAggregate reports whether two types at the same position belong to an aggregate that has a new name.
func isRenamedAggregate(was, is *plan.StoredType, all plan.StoredTypes) bool {
	return was.Aggregate != "" && is.Aggregate != "" && all.Named(was.Name) == nil
}

// need returns the decision that the edit requires, and what that means for the stored values.
func (e *TypeEdit) need() (_ Need, means string) {
	switch {
	case e.Is.Fixed != "" && e.Has(shape.Unreadable), e.Is.Compared && e.Has(shape.Reencodes):
		return Rebuild, e.Is.Fixed
	case e.Has(shape.NeedsFunction) && e.Is.GoName == "":
		return Rebuild, "the stored values cannot be converted"
	case e.Has(shape.NeedsFunction):
		return Convert, "the stored values need a function that converts them"
	}
	means = "each field keeps its values"
	if e.Has(shape.Drops) {
		means = "each field that is not dropped keeps its values"
	}
	if e.Has(shape.Returns) {
		means += ", a field that returns has its earlier values in the rows that were not written without it"
	}
	if e.Has(shape.Renames) {
		means += ", a field that takes the place of another gets its values"
	}
	if e.Has(shape.Adds) {
		means += ", and a new field is zero"
	}
	if e.Has(shape.NeedsAccept) {
		return Accept, means
	}
	return Nothing, means
}

// types reports the edits of the Go types in a state.
func (c *comparison) types(name string) {
	for _, e := range typeEdits(&c.was, &c.is, name) {
		// The comparison of the schemas reports aggregates that do not fit.
		if len(e.Changes) == 0 || e.replacesAggregates() {
			continue
		}
		d := Difference{Kind: State, Name: name, States: []string{name}, Type: e, Renamed: e.Renamed}
		d.Aspect = fmt.Sprintf("in its %s, %s", e.Is.Name, e)
		d.Need, d.Means = e.need()
		c.add(d)
	}
}

// withoutEditedColumns returns two definitions of a state without the columns whose differences types reports.
func (c *comparison) withoutEditedColumns(was, is *plan.StateDefinition) (_, _ *plan.StateDefinition) {
	owner := c.is.Roles.Owner(is.Schema.Name)
	for _, e := range typeEdits(&c.was, &c.is, owner) {
		if need, _ := e.need(); len(e.Changes) > 0 && need != Rebuild && len(e.Is.Columns) > 0 {
			was = withoutColumns(was, e.Was.Columns)
			is = withoutColumns(is, e.Is.Columns)
		}
	}
	return was, is
}

func withoutColumns(s *plan.StateDefinition, names []string) *plan.StateDefinition {
	isNamed := func(c state.Column) bool { return slices.Contains(names, c.Name) }
	rest := *s
	rest.Cells = nil
	// A placeholder keeps the list from being empty, which would stand for unknown columns.
	rest.Schema.Values = append(slices.DeleteFunc(slices.Clone(s.Schema.Values), isNamed), state.Column{Name: "..."})
	return &rest
}

// decodeSetting is the setting that describes a source's decoder. In Go it lists the fields of the decoded type.
const decodeSetting = "decode"

// reordersDecoded reports whether a source's setting differs only because its Go type has its fields in another order.
func (c *comparison) reordersDecoded(source string, was, is plan.Setting) bool {
	before, after := c.was.Types.Decoded[source], c.is.Types.Decoded[source]
	if is.Name != decodeSetting || before == nil || after == nil || !shape.Compare(before, after).OnlyReorders() {
		return false
	}
	return plantext.SameWords(was.Value, is.Value) // otherwise an option has changed too
}

// CanDecode reports whether the Go types of is can read the rows that a state has under was.
func CanDecode(was, is *plan.Definition, name string) bool {
	return !slices.ContainsFunc(typeEdits(was, is, name), (*TypeEdit).isUnreadable)
}

func (e *TypeEdit) isUnreadable() bool {
	return e.Has(shape.Unreadable) || e.Is.Compared && e.Has(shape.Reencodes)
}

// KeepsTypes reports whether all edits of Go types need neither a decision nor a migration.
func KeepsTypes(was, is *plan.Definition) bool {
	matters := func(e *TypeEdit) bool { return e.isUnreadable() || e.Has(shape.NeedsAccept) }
	return !slices.ContainsFunc(is.States, func(s plan.StateDefinition) bool {
		name := s.Schema.Name
		editsMaps := len(mapsOnlyIn(was, is, name))+len(mapsOnlyIn(is, was, name)) > 0
		return editsMaps || slices.ContainsFunc(typeEdits(was, is, name), matters)
	})
}

// renameTypes applies the renames and the drops to the types of the previous definition.
func (r *resolver) renameTypes() {
	renamed := map[string]plan.StoredTypes{}
	for name, types := range r.was.Types.States { // order: the result is a map
		if r.holdsAnyOf(name) && !slices.Contains(r.d.Drop, name) {
			renamed[r.newName(name)] = types
		}
	}
	r.was.Types.States = renamed
}

// holdsAnyOf reports whether the store has a state, or would have it after the previous pipeline's next batch.
func (r *resolver) holdsAnyOf(name string) bool { return r.holds(name) || r.was.State(name) != nil }

// reshape decides which stored values are rewritten, and which types the store has afterwards.
func (r *resolver) reshape() error {
	r.out.Reshaped = map[string]map[string]plan.Reshaping{}
	r.out.Types = r.is.Types
	r.out.Types.States = maps.Clone(r.was.Types.States)
	for _, s := range r.is.States {
		name := s.Schema.Name
		if err := r.checkReaders(name); err != nil {
			return err
		}
		r.dropUnusedEntries(name)
		delete(r.out.Types.States, name)
		if types := r.is.Types.States[name]; types != nil {
			r.out.Types.States[name] = slices.Clone(types)
			r.reshapeState(name)
		}
	}
	if len(r.out.Types.States) == 0 {
		r.out.Types.States = nil
	}
	var errs []error
	for i := range r.d.Convert {
		errs = append(errs, r.checkConversion(i))
	}
	return errors.Join(errs...)
}

// checkReaders refuses an edit that renames a field of a state, but not in a type that reads the state.
func (r *resolver) checkReaders(name string) error {
	for _, e := range typeEdits(&r.was, &r.is, name) {
		for _, f := range e.Is.Unmatched {
			if slices.ContainsFunc(e.Removed, func(path string) bool { return strings.EqualFold(path, f.Path) }) {
				err := phrase.Errorf("%s: in its %s, field %s is removed, but type %s still reads it",
					phrase.State(name), e.Is.Name, f.Path, f.Reader)
				return batch.NewError(batch.Permanent, batch.CodePlanChanged, "", err, "make the same edit in that type")
			}
		}
	}
	return nil
}

func (r *resolver) reshapeState(name string) {
	if r.remade(name) {
		return
	}
	reshaped := map[string]plan.Reshaping{}
	for _, e := range typeEdits(&r.was, &r.is, name) {
		conversion := slices.IndexFunc(r.d.Convert, func(c plan.Conversion) bool {
			return c.State == name && e.isConvertedFrom(c.From[e.Is.Name])
		})
		need, _ := e.need()
		isSettled := need == Nothing || need == Accept && r.d.Accept
		if conversion >= 0 || isSettled && e.Has(shape.NeedsRewrite) {
			reshaped[e.Is.Name] = plan.Reshaping{Stored: e.Was.Shape, Conversion: conversion}
		}
		if conversion >= 0 {
			r.out.Types.States[name].Named(e.Is.Name).Shape = e.Converted()
		} else {
			r.out.Types.States[name].Named(e.Is.Name).Shape = e.Kept
		}
	}
	if _, editsMaps := r.out.MapEdits[name]; len(reshaped) == 0 && !editsMaps {
		return
	}
	r.out.Reshaped[name] = reshaped
	r.step(Step{
		Action: ActionReshape, Kind: State, Subject: name, Name: name, Means: "its stored values are rewritten",
	})
	for _, role := range []plan.Role{plan.RoleHistory, plan.RoleIndex, plan.RoleMirror, plan.RoleTTL} {
		// A companion that is no longer used would keep the old shape, and could not be read if it returned.
		if left := role.Of(name); r.holds(left) && r.is.State(left) == nil && !r.leaves(left) {
			r.d.Drop = append(r.d.Drop, left)
		}
	}
}

// isConvertedFrom reports whether a function with an argument of that shape, which may be nil, gets all stored fields.
func (e *TypeEdit) isConvertedFrom(argument *shape.Shape) bool {
	if argument == nil {
		return false
	}
	differs := shape.Adds | shape.Removes | shape.NeedsFunction
	if len(argument.Fields) != 1 || argument.Fields[0].Kind == shape.Struct { // a scalar's column has no name in Go
		differs |= shape.Renames
	}
	return !shape.Compare(e.Was.Shape, argument).Has(differs)
}

// checkConversion returns an error if an element of Decisions.Convert applies to no stored values.
func (r *resolver) checkConversion(i int) error {
	c := r.d.Convert[i]
	if r.remade(c.State) {
		return nil
	}
	var reasons []string
	for _, e := range typeEdits(&r.was, &r.is, c.State) {
		how, isReshaped := r.out.Reshaped[c.State][e.Is.Name]
		switch argument := c.From[e.Is.Name]; {
		case isReshaped && how.Conversion == i:
			return r.checkLasts(c, e)
		case e.isConvertedFrom(argument):
			reasons = append(reasons, "another function converts its "+e.Is.Name)
		case argument != nil:
			reasons = append(reasons, fmt.Sprintf("the argument must be the type of the stored %s, but %s",
				e.Is.Name, shape.Compare(e.Was.Shape, argument)))
		}
	}
	if reasons == nil {
		reasons = []string{"the store has not recorded such a type for it; after an upgrade of tridentd, " +
			"run the program once with the previous types"}
	}
	return phrase.Errorf("the function that returns %s cannot convert %s: %s",
		c.GoName, phrase.State(c.Target()), strings.Join(reasons, "; "))
}

// checkLasts refuses to convert the accumulators of a Fold without the stored input from which they are computed again.
func (r *resolver) checkLasts(c plan.Conversion, e *TypeEdit) error {
	if e.input == nil {
		return nil
	}
	if how, isReshaped := r.out.Reshaped[c.State][e.input.Is.Name]; isReshaped && how.Conversion >= 0 {
		return nil
	}
	err := phrase.Errorf("the function that returns %s cannot convert %s alone: a Fold in session windows or with a "+
		"TTL in event time folds its stored input again, so a later record would undo the conversion",
		c.GoName, phrase.State(c.State))
	return batch.NewError(batch.Permanent, batch.CodePlanChanged, "", err, fmt.Sprintf(
		"convert that input too, so that folding it gives the converted accumulator: add "+
			"engine.Convert(%q, func(old Old) (%s, error) { ... }) to the migration", c.State, e.input.Is.GoName))
}

// isConverted reports whether a user's function settles a difference.
func (r *resolver) isConverted(d *Difference) bool {
	if d.Type == nil {
		return false
	}
	how, isReshaped := r.out.Reshaped[d.Name][d.Type.Is.Name]
	return isReshaped && how.Conversion >= 0
}

// Converts reports whether a user's function converts values of a state.
func (r *Resolution) Converts(name string) bool {
	for _, how := range r.Reshaped[name] { // order: any one decides
		if how.Conversion >= 0 {
			return true
		}
	}
	return false
}

// addConversion adds the first function that an open difference needs.
func addConversion(d *Decisions, r *Resolution) bool {
	for _, open := range r.Open {
		if open.Need == Convert {
			d.Convert = append(slices.Clip(d.Convert), conversionFor(&open, r.Open))
			addInputConversion(d, open.Name, open.Type.input)
			return true
		}
	}
	return false
}

// addInputConversion adds the function that checkLasts requires, unless the decisions have one. input may be nil.
func addInputConversion(d *Decisions, name string, input *TypeEdit) {
	if input == nil {
		return
	}
	converts := func(c plan.Conversion) bool { return c.State == name && input.isConvertedFrom(c.From[input.Is.Name]) }
	if !slices.ContainsFunc(d.Convert, converts) {
		from := map[string]*shape.Shape{input.Is.Name: input.Was.Shape}
		d.Convert = append(d.Convert, plan.Conversion{State: name, GoName: input.Is.GoName, From: from})
	}
}

// conversionFor describes a function that settles d, and the other edits of the same type in its state.
func conversionFor(d *Difference, open []Difference) plan.Conversion {
	c := plan.Conversion{State: d.Name, Map: d.Type.Is.Map, GoName: d.Type.Is.GoName, From: map[string]*shape.Shape{}}
	for _, o := range open {
		if o.Need == Convert && o.Name == d.Name && o.Type.Is.GoName == c.GoName && o.Type.Is.Map == c.Map {
			c.From[o.Type.Is.Name] = o.Type.Was.Shape
		}
	}
	return c
}
