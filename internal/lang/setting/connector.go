package setting

import (
	"slices"

	"github.com/tridentd/tridentd/connector"
)

var settingKinds = [...]Kind{
	connector.String: String, connector.Int: Int, connector.Bool: Bool, connector.Duration: Duration,
	connector.Size: Size, connector.Enum: Enum, connector.Field: FieldRef, connector.Expr: Expr,
	connector.List: List, connector.Map: Map, connector.Object: Object,
}

// FieldsOf returns the grammar of the settings of a connector.
func FieldsOf(settings []connector.Setting) []*Field {
	var fields []*Field
	for _, s := range settings {
		fields = append(fields, fieldOf(s))
	}
	return fields
}

func fieldOf(s connector.Setting) *Field {
	f := &Field{
		Name: s.Name, Kind: settingKinds[s.Kind], Doc: s.Doc,
		Default: s.Default, Example: s.Example, Required: s.Required,
		Min: s.Min, Enum: s.Enum, Keys: Name, Fields: FieldsOf(s.Settings),
	}
	if s.AnyKey {
		f.Keys = FieldRef
	}
	if s.Item != nil {
		f.Item = fieldOf(*s.Item)
	}
	return f
}

// ConnectorValue converts n, which may be nil, for a constructor.
func (n *Node) ConnectorValue(key string) connector.Value {
	if n == nil {
		return connector.Value{}
	}
	v := connector.Value{
		Set: true, Key: key, Text: n.Text, Int: n.Int, Bool: n.Bool, Duration: n.Duration,
		At:    connector.Position{Line: n.At.Line, Column: n.At.Column},
		KeyAt: connector.Position{Line: n.KeyAt.Line, Column: n.KeyAt.Column},
	}
	for _, item := range n.List {
		v.Items = append(v.Items, item.ConnectorValue(""))
	}
	for _, key := range n.Keys {
		v.Items = append(v.Items, n.Values[key].ConnectorValue(key))
	}
	return v
}

// Incomplete reports whether a value in n is invalid or a required one is missing. That has been reported.
func (n *Node) Incomplete() bool {
	return n != nil && (len(n.Failed) > 0 || slices.ContainsFunc(n.List, (*Node).Incomplete) ||
		slices.ContainsFunc(n.Field.Fields, func(f *Field) bool { return f.Required && n.Get(f.Name) == nil }) ||
		slices.ContainsFunc(n.Keys, func(key string) bool { return n.Values[key].Incomplete() }))
}
