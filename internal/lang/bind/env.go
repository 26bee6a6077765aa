package bind

import (
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/expr"
)

// Env is the set of fields at one point of a path.
type Env struct {
	Node   rel.Node // the node whose rows have these fields
	Start  rel.Node // the scan or the operator at which the path starts
	Source *Source  // the source if the path starts at a scan; nil otherwise
	Scope  *expr.Scope

	b        *Builder
	shuffle  *shuffle        // set if the path starts at a rel.Shuffler
	parallel int             // see rel.Exit
	open     bool            // the rows may have fields that Scope does not list
	dropped  map[string]bool // names that must not come back as undeclared fields
	kept     []string        // the objects whose undeclared members remain after Keep
}

func (b *Builder) newEnv(start rel.Node, columns []rel.Column, open bool) *Env {
	e := &Env{Node: start, Start: start, Scope: expr.NewScope(), b: b, open: open, dropped: map[string]bool{}}
	e.declareAll(columns)
	e.Scope.Unknown = e.undeclared
	return e
}

func (e *Env) declareAll(columns []rel.Column) {
	records := map[string]bool{} // Set searches all names for a record to replace, which is slow for a wide file
	for _, c := range columns {
		if record, _, dotted := strings.Cut(c.Name, "."); dotted {
			records[record] = true
		}
		if records[c.Name] && !e.b.FlatNames {
			e.Scope.Set(c.Name, e.field(c))
		} else if c.Name != "" {
			e.Scope.Add(c.Name, e.field(c))
		}
	}
}

// Clone returns an environment for another path from this point.
func (e *Env) Clone() *Env {
	c := *e
	c.dropped, c.Scope = maps.Clone(e.dropped), e.Scope.Clone()
	c.Scope.Unknown = c.undeclared
	return &c
}

// Open reports whether the rows may have fields that Scope does not list.
func (e *Env) Open() bool { return e.open }

// Rows returns the properties of the rows at this point.
func (e *Env) Rows() rel.Properties { return e.b.Of(e.Node) }

// LimitParallel limits how many tasks run the path at once. Zero has no effect.
func (e *Env) LimitParallel(n int) {
	if n > 0 && (e.parallel == 0 || n < e.parallel) {
		e.parallel = n
	}
}

func (e *Env) field(c rel.Column) expr.Field {
	bySchema := e.Source.inValue(c.Name, c.ID) && e.Source.Format.Schema.Has != nil
	return expr.Field{Type: c.Type, Column: c.ID, Closed: bySchema && e.open}
}

// Column resolves the name of a field.
func (e *Env) Column(name string) (rel.Column, bool) {
	f, ok := e.Scope.Lookup(name)
	return rel.Column{ID: f.Column, Field: types.Field{Name: name, Type: f.Type}}, ok
}

// reachable reports whether a name still refers to a field of the path's start: no step has dropped or replaced the
// field, an object around it or a member within it.
func (e *Env) reachable(name string) bool {
	open := e.open
	for i := range len(name) + 1 {
		if i < len(name) && name[i] != '.' {
			continue
		}
		f, declared := e.Scope.Declared(name[:i])
		if e.dropped[name[:i]] || declared && (f.Type.Kind != vec.Any || !e.Source.inValue(name[:i], f.Column)) {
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
	var c rel.Column
	var ok bool
	if e.Source != nil && !e.dropped[name] {
		c, ok = e.Source.hidden(name)
	}
	// Headers and the fields of the key are properties, which no step drops.
	_, header := catalog.HeaderOf(name)
	switch _, inKey := catalog.KeyPath(name); {
	case ok, !header && !inKey && !e.reachable(name):
	case e.shuffle != nil:
		c, ok = e.shuffle.resolve(name)
	case e.Source != nil:
		c, ok = e.Source.resolve(name)
	}
	if !ok {
		return expr.Field{}, false
	}
	return e.field(c), true
}

// Define declares a field for a node to compute, and returns its column. It replaces any field of that name.
func (e *Env) Define(name string, t types.Type) rel.Column {
	c := e.b.NewColumn(types.Field{Name: name, Type: t})
	e.Scope.Set(name, e.field(c))
	delete(e.dropped, name)
	return c
}

// DefineObject is Define for an untyped field. It keeps the fields that are members of the one that it replaces.
func (e *Env) DefineObject(name string) rel.Column {
	c := e.b.NewColumn(types.Field{Name: name, Type: types.Any})
	e.Scope.Add(name, e.field(c))
	return c
}

// Temporary returns a new column that no name refers to.
func (e *Env) Temporary(t types.Type) rel.Column { return e.b.NewColumn(types.Field{Type: t}) }

// Drop removes a field, or a record with all its fields. It needs no node.
func (e *Env) Drop(name string) {
	e.Scope.Delete(name)
	e.dropped[name] = true
}

// Keep removes all but the named fields and records, and the properties. It needs no node.
func (e *Env) Keep(names []string) {
	var kept []string
	for _, name := range names {
		switch {
		case catalog.IsProperty(name):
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
		if !catalog.IsProperty(n) && !slices.ContainsFunc(names, covers) {
			e.Scope.DeleteField(n)
		}
	}
	e.open, e.kept = false, kept
}

// Step returns the rel.Step of a node that takes the rows at this point. The caller then sets Node to that node.
func (e *Env) Step(label string) rel.Step { return rel.Step{From: e.Node, Label: label} }

// Unnest adds a node that makes a row of each element of a list.
func (e *Env) Unnest(label string, list *scalar.Expr, element types.Field) {
	for _, name := range e.Scope.Names() { // the members of a field that Keep has listed are no longer closed
		c, _ := e.Column(name)
		e.Scope.Add(name, e.field(c))
	}
	e.Node = &rel.Unnest{Step: e.Step(label), List: list, Element: e.Define(element.Name, element.Type)}
}

// NewValues makes the rows append-only.
func (e *Env) NewValues() { e.Node = &rel.NewValues{Step: e.Step("")} }

// Exit ends the path.
func (e *Env) Exit(label string) rel.Exit {
	return rel.Exit{Step: e.Step(label), Path: e.b.NewPath(), Parallel: e.parallel}
}

// Send adds an input to an operator.
func (e *Env) Send(end rel.Exit, to rel.Operator, side int) *rel.Input {
	in := &rel.Input{Exit: end, Side: side}
	to.Base().Inputs = append(to.Base().Inputs, in)
	e.b.sends[in] = e.Clone()
	return in
}

// Late returns the environment of the rows that are late at the end of this path.
func (e *Env) Late(end rel.Exit) *Env {
	late := e.Clone()
	late.Node = &rel.Late{Step: e.Step(""), Path: end.Path}
	return late
}

// Visible lists, sorted, the fields other than properties that Scope lists or that any step has named so far.
func (e *Env) Visible() (all []rel.Column) {
	names := e.Scope.Names()
	for _, c := range e.Start.Defines() {
		names = append(names, c.Name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if name == "" || catalog.IsProperty(name) {
			continue
		}
		if c, ok := e.Column(name); ok {
			all = append(all, c)
		}
	}
	return all
}

// AtInput returns the environment at an input of a rel.Shuffler, before AfterShuffle. The fields that are defined in it
// can be carried. The caller sets the input's From to its Node.
func (b *Builder) AtInput(in *rel.Input) *Env { return b.sends[in] }
