package purity

import (
	"reflect"
	"sync"

	"github.com/tridentd/tridentd/internal/base/probe"
)

// Copiers returns two observers that copy the memory which the suspects have modified, wherever a stream branches. With
// separate, each branch gets its own copy. With shared, all branches get the same one. Each serves one run, and stops
// copying when it has read about the given number of fields.
//
// A copy can itself change the results, because a function may compare pointers. So a suspect is at fault only if the
// results change with separate, and do not change with shared.
func (g *Guard) Copiers(fields int) (separate, shared probe.Observer) {
	c := copier{g.modified}
	return &branchCopier{copier: c, budget: fields}, &branchCopier{copier: c, budget: fields, shares: true}
}

// branchCopier is an observer that replaces the values of branches with copies.
type branchCopier struct {
	copier
	shares bool // all branches get the same copy

	mu     sync.Mutex
	budget int // the number of leaves that it may still read
}

// Emitted implements probe.Observer.
func (*branchCopier) Emitted(any, probe.Record) {}

// Call implements probe.Observer.
func (*branchCopier) Call(_ *probe.Function, plain reflect.Value, arguments []reflect.Value) []reflect.Value {
	return plain.Call(arguments)
}

// Branch implements probe.Observer.
func (c *branchCopier) Branch(variables []any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := reflect.ValueOf(variables[0]).Elem()
	if c.budget <= 0 || !hasReferences(first.Type()) {
		return
	}
	var s snapshot
	s.add("", first)
	c.budget -= len(s.leaves)
	if s.isCut { // it may have a cycle
		return
	}
	c.unshare(first, false)
	for _, variable := range variables[1:] {
		v := reflect.ValueOf(variable).Elem()
		if c.shares {
			v.Set(first)
		} else {
			c.unshare(v, false)
		}
	}
}

// copier makes deep copies of the memory that a guard's snapshots read. The values must have no cycle.
type copier struct {
	// copied has the types of the pointers, slices and maps to copy. All others keep their identity.
	copied map[reflect.Type]bool
}

// maxSpare limits the spare capacity of a copy, because a slice may be a small part of a large buffer.
const maxSpare = 256

// unshare replaces what a variable refers to with copies. pointee is as in place.
func (c copier) unshare(v reflect.Value, pointee bool) {
	if !hasReferences(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		c.unshareFields(v, pointee)
	case reflect.Array:
		c.unshareElements(v, pointee)
	case reflect.Interface:
		if !v.IsNil() && v.Type() != reflect.TypeFor[error]() {
			v.Set(c.copyOf(v.Elem(), false))
		}
	default:
		if !v.IsNil() && c.copied[v.Type()] {
			c.unshareReference(v)
		}
	}
}

func (c copier) unshareFields(v reflect.Value, pointee bool) {
	traits := traitsOf(v.Type())
	if traits.isSynchronized {
		return
	}
	for i, f := range traits.fields {
		if traits.shows(f, !pointee) {
			settable := reflect.NewAt(f.Type, v.Field(i).Addr().UnsafePointer()).Elem() // even if it is unexported
			c.unshare(settable, pointee)
		}
	}
}

func (c copier) unshareReference(v reflect.Value) {
	switch v.Kind() {
	case reflect.Slice:
		own := reflect.MakeSlice(v.Type(), v.Len(), min(v.Cap(), v.Len()+maxSpare))
		reflect.Copy(own, v)
		c.unshareElements(own, false)
		v.Set(own)
	case reflect.Map:
		own := reflect.MakeMapWithSize(v.Type(), v.Len())
		for it := v.MapRange(); it.Next(); { // order: the result is a map
			own.SetMapIndex(it.Key(), c.copyOf(it.Value(), false))
		}
		v.Set(own)
	default:
		if t := v.Type().Elem(); t.Kind() != reflect.Struct || !traitsOf(t).isOpaque && !traitsOf(t).isSynchronized {
			v.Set(c.copyOf(v.Elem(), true).Addr())
		}
	}
}

func (c copier) unshareElements(list reflect.Value, pointee bool) {
	if hasReferences(list.Type().Elem()) {
		for i := range list.Len() {
			c.unshare(list.Index(i), pointee)
		}
	}
}

func (c copier) copyOf(v reflect.Value, pointee bool) reflect.Value {
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	c.unshare(own, pointee)
	return own
}
