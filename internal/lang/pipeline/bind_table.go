package pipeline

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
)

// NewTable returns the operator of a table of latest values, which embeds x.
func NewTable(t *decl.Table, x rel.Exchange) *rel.Latest {
	l := &rel.Latest{Exchange: x, KeyWithoutValue: true}
	if t.Duplicates {
		l.Duplicates, l.Key = true, rel.CopyKey()
	}
	for _, k := range t.Key {
		l.KeyTexts = append(l.KeyTexts, k.Node.Text)
	}
	return l
}

// AddTableInput makes the rows of e an input of a table. The first input defines the table's columns, and later ones
// widen their types. If the declaration lists no fields, the table stores those that unlisted returns for the first
// input.
func (b *Binder) AddTableInput(l *rel.Latest, t *decl.Table, e *bind.Env, end rel.Exit, unlisted func() []string) *rel.Input {
	l.Tombstones = e.Source != nil && b.Decl.Source(t.From.Text) != nil
	l.Captured = l.Tombstones && e.Source.Format.Changes != nil
	if l.Captured {
		b.checkCapturedKey(t)
	}
	l.Replicated = l.Tombstones && e.Source.Format.Replicated
	if l.Replicated {
		b.checkReplicatedTable(t)
	}
	first := len(l.Inputs) == 0
	in := e.Send(end, l, 0)
	for i, x := range t.Key {
		bound, typ := b.key(x, e)
		in.KeyExprs = append(in.KeyExprs, bound)
		if first {
			l.Key = append(l.Key, types.Field{Name: x.Name, Type: typ})
		} else {
			b.merge(t.Settings.KeyAt, &l.Key[i], typ)
		}
		if readsValue(x, e) {
			l.KeyWithoutValue = false
		}
	}
	if t.Remove != nil {
		in.Remove = b.Condition(*t.Remove, "remove", e)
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
			b.merge(t.Settings.KeyAt, v, f.Type)
		}
		in.Fields = append(in.Fields, f.ID)
	}
	return in
}

// checkCapturedKey checks the key of a table that follows a source of change events.
func (b *Binder) checkCapturedKey(t *decl.Table) {
	for _, x := range t.Key {
		name, ok := x.Parsed.Name()
		if name == catalog.Topic && b.Decl.Source(t.From.Text).Decode.Changes != nil {
			continue // the topic distinguishes the rows of different database shards
		}
		if !ok || catalog.IsProperty(name) || name == catalog.OpField {
			b.Add(x.Node.At, "name the columns of the primary key",
				"the key of a table of change events consists of columns")
		}
	}
}

// readsValue reports whether an expression needs the value of a record, which a tombstone lacks.
func readsValue(x decl.Expr, e *bind.Env) bool {
	plain := e.Source != nil && e.Source.Format.Plain()
	return slices.ContainsFunc(x.Parsed.Fields(), func(name string) bool {
		isRecordKey := plain && name == "key"
		return !isRecordKey && !catalog.IsProperty(name)
	})
}

// storedFields returns the valid fields that a table lists, or else the result of unlisted.
func (b *Binder) storedFields(t *decl.Table, e *bind.Env, unlisted func() []string) []string {
	if t.Fields == nil {
		return unlisted()
	}
	var all []string
	for i, f := range t.Fields.List {
		if !e.Has(f.Text) {
			b.Add(f.At, NearestField(f.Text, e), "there is no field %s in %s", f.Text, t.From.Text)
		} else if !b.ListedTwice(t.Fields.List, i) {
			all = append(all, f.Text)
		}
	}
	return all
}

// AfterTable returns the environment of a table's rows. Call it after all inputs of the table have been added.
func (b *Binder) AfterTable(l *rel.Latest) *bind.Env {
	l.Stamped = b.NeedsStamps(l)
	return b.Builder.After(l, slices.Concat(l.Key, l.Values))
}

// DescribeTable returns the line that describes the state of a table for people.
func DescribeTable(x *stages.Operator) string { return DescribeState(x, "the last rows", "") }
