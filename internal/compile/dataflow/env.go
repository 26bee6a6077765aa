package dataflow

import (
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/expr"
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
	// Producers are those of the stage, or none from where its updates count as plain events.
	Producers []*Exchange

	open    bool
	dropped map[string]bool // names that must not come back as undeclared fields
	kept    []string        // the objects whose undeclared members remain after Keep
}

// NewEnv returns the environment at the start of a stage.
func NewEnv(s *Stage) *Env {
	e := &Env{Stage: s, Frame: s.Root, Scope: expr.NewScope(), Producers: s.Producers, open: s.open, dropped: map[string]bool{}}
	records := map[string]bool{} // Set searches all names for a record to replace, which is slow for a wide file
	for i, c := range s.Root.Columns {
		if record, _, dotted := strings.Cut(c.Name, "."); dotted {
			records[record] = true
		}
		if records[c.Name] {
			e.Scope.Set(c.Name, e.field(i))
		} else if c.Name != "" {
			e.Scope.Add(c.Name, e.field(i))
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
	src := e.Stage.Source
	bySchema := src != nil && src.Format.Schema.Has != nil && e.Frame.origin(column) == FromValue
	return expr.Field{Type: e.Frame.Columns[column].Type, Index: column, Closed: bySchema && e.open}
}

// reachable reports whether a name still refers to a field of the stage's input: no step has dropped or replaced the
// field, an object around it or a member within it.
func (e *Env) reachable(name string) bool {
	open := e.open
	for i := range len(name) + 1 {
		if i < len(name) && name[i] != '.' {
			continue
		}
		f, declared := e.Scope.Declared(name[:i])
		if e.dropped[name[:i]] || declared && (f.Type.Kind != vec.Any || e.Frame.origin(f.Index) != FromValue) {
			return false
		}
		open = open || slices.Contains(e.kept, name[:i])
	}
	for dropped := range e.dropped { // order: one is enough
		if strings.HasPrefix(dropped, name+".") {
			return false
		}
	}
	return open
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
	if !header && !inKey && !e.reachable(name) {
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

// IsEventTime reports whether a column of the frame holds the event time of the stage's records.
func (e *Env) IsEventTime(column int) bool {
	f := e.Frame
	for ; f.Columns[column].Origin == FromParent; f = f.parent {
		column = f.Columns[column].Parent
	}
	return f == e.Stage.Root && column == e.Stage.Time
}

// Check returns the type of an expression. If the expression is valid, it marks the columns that it reads.
func (e *Env) Check(x *expr.Expr) (expr.Type, expr.Errors) {
	t, errs := x.Check(e.Scope)
	if len(errs) == 0 {
		for _, name := range x.Reads(e.Scope) {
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
		for _, name := range x.Reads(e.Scope) {
			if f, ok := e.Scope.Lookup(name); ok {
				s.Add(name, f)
			}
		}
	}
	return Site{Label: label, Frame: e.Frame, Scope: s}
}

// Define adds a field that a step computes, and returns its column. It replaces any field of that name.
func (e *Env) Define(name string, t expr.Type) int { return e.declare(name, t, FromStep) }

// DefineObject is Define for an untyped field. It keeps the fields that are members of the one that it replaces.
func (e *Env) DefineObject(name string) int {
	i := e.Frame.add(&Column{Name: name, Type: expr.Any, Origin: FromStep})
	e.Scope.Add(name, e.field(i))
	return i
}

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
	var kept []string
	for _, name := range names {
		switch {
		case IsProperty(name):
		case e.Scope.IsRecord(name):
			if e.reachable(name) {
				kept = append(kept, name)
			}
		default:
			if f, ok := e.Scope.Lookup(name); ok {
				f.Closed = false
				e.Scope.Set(name, f)
			}
		}
	}
	for _, n := range e.Scope.Names() {
		covers := func(name string) bool { return n == name || strings.HasPrefix(n, name+".") }
		first, _, dotted := strings.Cut(n, ".")
		switch {
		case IsProperty(n):
		case !slices.ContainsFunc(names, covers):
			e.Scope.DeleteField(n)
		case dotted && !slices.Contains(names, first):
			e.Stage.KeepsMembers = true
		}
	}
	e.open, e.kept = false, kept
}
