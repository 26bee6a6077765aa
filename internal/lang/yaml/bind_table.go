package yaml

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
)

// newTable returns the operator of a table of latest values, which embeds x.
func newTable(t *tableDecl, x rel.Exchange) *rel.Latest {
	l := &rel.Latest{Exchange: x, KeyWithoutValue: true}
	for _, k := range t.key {
		l.KeyTexts = append(l.KeyTexts, k.n.text)
	}
	return l
}

// addTableInput ends a path at a table. The first path defines the table's columns, and the others widen their types.
// If the table lists no fields, it stores those that unlisted returns for the first path.
func (b *binder) addTableInput(l *rel.Latest, t *tableDecl, e *bind.Env, end rel.Exit, unlisted func() []string) *rel.Input {
	l.Tombstones = e.Source != nil && b.d.source(t.from.text) != nil
	l.Captured = l.Tombstones && e.Source.Format.Changes != nil
	if l.Captured {
		b.checkCapturedKey(t)
	}
	first := len(l.Inputs) == 0
	in := e.Send(end, l, 0)
	for i, x := range t.key {
		bound, typ := b.key(x, e)
		in.KeyExprs = append(in.KeyExprs, bound)
		if first {
			l.Key = append(l.Key, types.Field{Name: x.name, Type: typ})
		} else {
			b.merge(t.settings.keyAt, &l.Key[i], typ)
		}
		if readsValue(x, e) {
			l.KeyWithoutValue = false
		}
	}
	if t.remove != nil {
		in.Remove = b.condition(*t.remove, "remove", e)
	}
	if first {
		for _, name := range b.storedFields(t, e, unlisted) {
			if types.Index(l.Key, name) < 0 && types.Index(l.Values, name) < 0 {
				l.Values = append(l.Values, types.Field{Name: name, Type: types.Any})
			}
		}
	}
	for i := range l.Values {
		v := &l.Values[i]
		f, ok := e.Column(v.Name)
		switch {
		case !ok:
			v.Type.Nullable = true
		case first:
			v.Type = f.Type
		default:
			b.merge(t.settings.keyAt, v, f.Type)
		}
		in.Fields = append(in.Fields, f.ID)
	}
	return in
}

// checkCapturedKey checks the key of a table that follows a source of change events.
func (b *binder) checkCapturedKey(t *tableDecl) {
	for _, x := range t.key {
		if name, ok := x.e.Name(); !ok || catalog.IsProperty(name) || name == catalog.OpField {
			b.add(x.n.at, "name the columns of the primary key", "the key of a table of change events consists of columns")
		}
	}
}

// readsValue reports whether an expression needs the value of a record, which a tombstone lacks.
func readsValue(x exprDecl, e *bind.Env) bool {
	plain := e.Source != nil && e.Source.Format.Plain()
	return slices.ContainsFunc(x.e.Fields(), func(name string) bool {
		isRecordKey := plain && name == "key"
		return !isRecordKey && !catalog.IsProperty(name)
	})
}

// storedFields returns the valid fields that a table lists, or else the result of unlisted.
func (b *binder) storedFields(t *tableDecl, e *bind.Env, unlisted func() []string) []string {
	if t.fields == nil {
		return unlisted()
	}
	var all []string
	for i, f := range t.fields.list {
		if !e.Has(f.text) {
			b.add(f.at, nearestField(f.text, e), "there is no field %s in %s", f.text, t.from.text)
		} else if !b.listedTwice(t.fields.list, i) {
			all = append(all, f.text)
		}
	}
	return all
}

// afterTable returns the fields of the rows of a table that has all its inputs.
func (b *binder) afterTable(l *rel.Latest) *bind.Env {
	return b.b.After(l, slices.Concat(l.Key, l.Values))
}

// describeTable returns the line that describes the state of a table for people.
func describeTable(x *stages.Operator) string { return describeState(x, "the last rows", "") }
