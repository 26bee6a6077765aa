package dataflow

import (
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/expr"
)

// Env is the set of fields at one point of a branch. It maps their names to the columns of a frame.
//
// The rows of an open environment, such as JSON documents, may have fields that nobody declared. Such a field becomes
// a column when it is first looked up in Scope. The order of those lookups therefore decides the order of columns,
// and with it the stored layout of the rows that wait for a join.
type Env struct {
	Stage *Stage
	Frame *Frame
	Scope *expr.Scope

	open    bool
	dropped map[string]bool // names that must not come back as undeclared fields
}

// NewEnv returns the environment at the start of a stage.
func NewEnv(s *Stage) *Env {
	e := &Env{Stage: s, Frame: s.Root, Scope: expr.NewScope(), open: s.open, dropped: map[string]bool{}}
	for i, c := range s.Root.Columns {
		if c.Name != "" {
			e.Scope.Set(c.Name, e.field(i))
		}
	}
	e.Scope.Unknown = e.undeclared
	return e
}

// Clone returns an environment for another branch from this point. The two share the frame.
func (e *Env) Clone() *Env {
	c := *e
	c.dropped, c.Scope = maps.Clone(e.dropped), e.Scope.Clone()
	c.Scope.Unknown = c.undeclared
	return &c
}

// Open reports whether the rows may have fields that Scope does not list.
func (e *Env) Open() bool { return e.open }

func (e *Env) field(column int) expr.Field {
	return expr.Field{Type: e.Frame.Columns[column].Type, Index: column}
}

// undeclared resolves a name that Scope does not list.
func (e *Env) undeclared(name string) (expr.Field, bool) {
	if src := e.Stage.Source; src != nil && !src.arguments && !e.dropped[name] {
		if root, ok := src.hiddenColumn(name); ok {
			return e.field(e.Frame.fromRoot(root)), true
		}
	}
	// Headers and the fields of the key are properties, which no step drops.
	_, header := HeaderOf(name)
	path, inKey := KeyPath(name)
	if first, _, _ := strings.Cut(name, "."); !header && !inKey && (!e.open || e.dropped[first] || e.dropped[name]) {
		return expr.Field{}, false
	}
	root, ok := 0, false
	src := e.Stage.Source
	switch shuffler, shuffled := e.Stage.After.(Shuffler); {
	case shuffled:
		root, ok = shuffler.Shuffled().resolve(name)
	case src == nil || src.arguments:
	case header:
		root, ok = src.column(name, expr.Bytes, FromRecord), true
	case inKey:
		if ok = src.Format.Key != nil && src.Format.Key.mayHave(path); ok {
			root = src.keyField(path)
		}
	case src.Format.mayHave(name):
		root, ok = src.field(name), true
	}
	if !ok {
		return expr.Field{}, false
	}
	return e.field(e.Frame.fromRoot(root)), true
}

// Use resolves the name of a field and marks its column as read.
func (e *Env) Use(name string) (expr.Field, bool) {
	f, ok := e.Scope.Lookup(name)
	if ok {
		e.Frame.Columns[f.Index].Used = true
	}
	return f, ok
}

// Check returns the type of an expression. If the expression is valid, it marks the columns that it reads.
func (e *Env) Check(x *expr.Expr) (expr.Type, expr.Errors) {
	t, errs := x.Check(e.Scope)
	if len(errs) == 0 {
		for _, name := range x.Fields() {
			e.Use(name)
		}
	}
	return t, errs
}

// Site returns the Site of a step at this point that evaluates the given expressions.
func (e *Env) Site(label string, exprs ...*expr.Expr) Site {
	s := e.Scope.Clone()
	s.Unknown = nil
	for _, x := range exprs {
		for _, name := range x.Fields() {
			if f, ok := e.Scope.Lookup(name); ok {
				s.Set(name, f)
			}
		}
	}
	return Site{Label: label, Frame: e.Frame, Scope: s}
}

// Define adds a field that a step computes, and returns its column. It replaces any field of that name.
func (e *Env) Define(name string, t expr.Type) int { return e.declare(name, t, FromStep) }

// Temporary adds a column without a name for a step to compute, and marks it as read.
func (e *Env) Temporary(t expr.Type) int {
	return e.Frame.add(&Column{Type: t, Origin: FromStep, Used: true})
}

func (e *Env) declare(name string, t expr.Type, from Origin) int {
	i := e.Frame.add(&Column{Name: name, Type: t, Origin: from})
	e.Scope.Set(name, e.field(i))
	delete(e.dropped, name)
	return i
}

// Drop removes a field, or a record with all its fields. It needs no step at run time.
func (e *Env) Drop(name string) {
	e.Scope.Delete(name)
	e.dropped[name] = true
}

// Keep removes all but the named fields and records, and the properties. It needs no step at run time.
func (e *Env) Keep(names []string) {
	for _, name := range names {
		if !e.Scope.IsRecord(name) && !IsProperty(name) {
			if f, ok := e.Scope.Lookup(name); ok {
				e.Scope.Set(name, f)
			}
		}
	}
	for _, n := range e.Scope.Names() {
		first, _, _ := strings.Cut(n, ".")
		if !slices.Contains(names, n) && !slices.Contains(names, first) && !IsProperty(n) {
			e.Scope.Delete(n)
		}
	}
	e.open = false
}
