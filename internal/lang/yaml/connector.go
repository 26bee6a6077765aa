package yaml

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/connector"
)

// This file connects the tables of package connector to the grammar and the checker. Each built-in connector registers
// itself in a file connector_NAME.go.

// connectorTraits is what the model needs to know about a built-in connector before its constructor runs. Most
// connectors have the zero value.
type connectorTraits struct {
	// csv reports that the source supplies the header line that decoding CSV needs.
	csv bool
	// decode, if set, returns the source's default for the setting decode.
	decode func(settings *node) string
	// rows, if set, decides which fields the sink takes and in what format.
	rows func(b *modeler, s *sinkDecl, entry *node)
	// table reports that the sink takes columns instead of encoded records, and bytes that those can hold binary data.
	table, bytes bool
}

// builtinTraits is keyed by the connector's name. Only init functions write to it.
var builtinTraits = map[string]connectorTraits{}

// listedFirst fixes the order of connectors in messages and the reference. The others follow by name.
var listedFirst = []string{"kafka", "file", "generate", "postgres", "sqlite"}

// connectorFields returns the grammar of a table's connectors, of which a pipeline file selects one.
func connectorFields[T any](t *connector.Table[T]) []*field {
	var fields []*field
	for _, e := range t.Entries() {
		f := &field{name: e.Name, kind: kindObject, operator: true, registered: true, doc: e.Doc}
		f.fields = settingFields(e.Settings)
		fields = append(fields, f)
	}
	rank := func(f *field) uint { return uint(slices.Index(listedFirst, f.name)) } // -1 sorts last
	slices.SortFunc(fields, func(a, b *field) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.name, b.name)) })
	return fields
}

var settingKinds = [...]kind{
	connector.String: kindString, connector.Int: kindInt, connector.Bool: kindBool, connector.Duration: kindDuration,
	connector.Size: kindSize, connector.Enum: kindEnum, connector.Field: kindRef, connector.Expr: kindExpr,
	connector.List: kindList, connector.Map: kindMap, connector.Object: kindObject,
}

func settingFields(settings []connector.Setting) []*field {
	var fields []*field
	for _, s := range settings {
		fields = append(fields, settingField(s))
	}
	return fields
}

func settingField(s connector.Setting) *field {
	f := &field{
		name: s.Name, kind: settingKinds[s.Kind], doc: s.Doc, def: s.Default, example: s.Example, required: s.Required,
		min: s.Min, enum: s.Enum, keys: kindName, fields: settingFields(s.Settings),
	}
	if s.AnyKey {
		f.keys = kindRef
	}
	if s.Item != nil {
		f.item = settingField(*s.Item)
	}
	return f
}

// settingValue converts n, which may be nil, for a constructor.
func (n *node) settingValue(key string) connector.Value {
	if n == nil {
		return connector.Value{}
	}
	v := connector.Value{
		Set: true, Key: key, Text: n.text, Int: n.num, Bool: n.yes, Duration: n.dur,
		At:    connector.Position{Line: n.at.line, Column: n.at.column},
		KeyAt: connector.Position{Line: n.keyAt.line, Column: n.keyAt.column},
	}
	for _, item := range n.list {
		v.Items = append(v.Items, item.settingValue(""))
	}
	for _, key := range n.keys {
		v.Items = append(v.Items, n.values[key].settingValue(key))
	}
	return v
}

// incomplete reports whether a value in n is invalid or a required one is missing. The parser has reported an error then.
func (n *node) incomplete() bool {
	return n != nil && (len(n.failed) > 0 || slices.ContainsFunc(n.list, (*node).incomplete) ||
		slices.ContainsFunc(n.field.fields, func(f *field) bool { return f.required && n.get(f.name) == nil }) ||
		slices.ContainsFunc(n.keys, func(key string) bool { return n.values[key].incomplete() }))
}

// checker checks the settings of sources, sinks and external states.
type checker struct {
	*reporter
	m       *model
	targets []targetDecl // as model.sinks
	dead    targetDecl   // of dead letters, if there are any
	// mirrored maps each thing that a source's mirror writes to that source.
	mirrored map[string]string
}

// connectorUse is one use of a connector in a pipeline file.
type connectorUse struct {
	name     string // of the source, sink or state
	label    string // the same with its kind, for messages
	at       pos    // of the name
	settings *node  // the value of the connector's key; nil if the parser has rejected it
}

// constructEntry calls the constructor of the connector that u selects. If ok is false, an error has been reported.
func constructEntry[T any](c *checker, t *connector.Table[T], u connectorUse) (v T, ok bool) {
	for _, e := range t.Entries() {
		if u.settings != nil && e.Name == u.settings.field.name {
			return construct(c, u, e.New)
		}
	}
	return v, false
}

// construct calls a constructor with the settings of u. If ok is false, an error has been reported.
func construct[T any](c *checker, u connectorUse, constructor func(connector.Config) (T, error)) (zero T, ok bool) {
	key := u.settings.field.name
	if u.settings.incomplete() {
		return zero, false
	}
	shared := c.m.connections.settingValue("connections")
	shared.Items = slices.DeleteFunc(shared.Items, func(v connector.Value) bool {
		return c.m.connections.get(v.Key).incomplete()
	})
	v, err := constructor(connector.Config{
		Value: u.settings.settingValue(key), Pipeline: c.m.name, Name: u.name, Connections: shared,
	})
	if err == nil && any(v) == nil {
		err = errors.New("the constructor of " + key + " returned neither a connector nor an error")
	}
	if err != nil {
		c.constructorError(u, err)
		return zero, false
	}
	return v, true
}

func (c *checker) constructorError(u connectorUse, err error) {
	// Only the result of errors.Join is split: fmt.Errorf with several %w has text of its own.
	if joined, ok := err.(interface{ Unwrap() []error }); ok && err.Error() == fmt.Sprint(errors.Join(joined.Unwrap()...)) {
		for _, err := range joined.Unwrap() {
			c.constructorError(u, err)
		}
	} else if e, ok := errors.AsType[*noConnection](err); ok {
		if c.m.connections.get(e.kind) == nil { // otherwise it is incomplete, which the parser has reported
			c.add(u.at, "for example "+e.setting+": "+e.example, "%s %v", u.label, e)
		}
	} else if e, ok := errors.AsType[*connector.Error](err); ok {
		c.add(cmp.Or(pos{e.At.Line, e.At.Column}, u.settings.keyAt), e.Hint, "%v", err)
	} else {
		msg, hint := saying(err)
		c.add(u.settings.keyAt, hint, "%s", msg)
	}
}
