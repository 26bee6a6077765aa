package yaml

import (
	"slices"

	"github.com/tridentd/tridentd/connector"
)

var settingKinds = [...]kind{
	connector.String: kindString, connector.Int: kindInt, connector.Bool: kindBool, connector.Duration: kindDuration,
	connector.Size: kindSize, connector.Enum: kindEnum, connector.Field: kindRef, connector.Expr: kindExpr,
	connector.List: kindList, connector.Map: kindMap, connector.Object: kindObject,
}

// settingFields returns the grammar of the settings of a connector.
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

// incomplete reports whether a value in n is invalid or a required one is missing. That has been reported.
func (n *node) incomplete() bool {
	return n != nil && (len(n.failed) > 0 || slices.ContainsFunc(n.list, (*node).incomplete) ||
		slices.ContainsFunc(n.field.fields, func(f *field) bool { return f.required && n.get(f.name) == nil }) ||
		slices.ContainsFunc(n.keys, func(key string) bool { return n.values[key].incomplete() }))
}
