package decl

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// This file holds the setting `types` of sources and static tables.

// epochTypes returns the types of times that are written as numbers since 1970.
func epochTypes() []string {
	return []string{"timestamp_s", "timestamp_ms", "timestamp_us", "timestamp_ns", "timestamp_days"}
}

func typesField() *setting.Field {
	epochs := epochTypes()
	return &setting.Field{
		Name: "types", Kind: setting.Map, Keys: setting.FieldRef,
		Example: "types: {amount: decimal, placed_at: timestamp}",
		Doc: "Field types, checked on every record. Undeclared CSV columns are strings, and JSON fields " +
			"are `any`. See [Times](formats.md#times) for units, layouts and zones.",
		Item: &setting.Field{
			Kind: setting.Enum, Enum: slices.Concat(types.ScalarNames(), epochs, []string{"any"}),
			Doc: "The field's type.",
			EnumOr: &setting.Field{Kind: setting.Object, Fields: []*setting.Field{
				{
					Name: "type", Kind: setting.Enum, Enum: append([]string{"timestamp"}, epochs...),
					Default: "timestamp",
					Doc:     "The suffix is the unit of numbers since 1970.",
				},
				{
					Name: "layout", Kind: setting.String, Default: "all common layouts",
					Doc: "The time layout, such as `%d/%m/%Y %H:%M`.",
				},
				{
					Name: "zone", Kind: setting.String, Default: "UTC",
					Doc: "The zone for times without one, such as `Europe/Paris`.",
				},
			}},
		},
	}
}

// Type is one entry of `types`.
type Type struct {
	Name   string
	At     diag.Pos
	TypeAt diag.Pos
	Kind   vec.Kind
	Time   *timefmt.Format // nil for a timestamp without settings, and for other kinds
	// settings is the plan text of Time. It is empty if Time is nil.
	settings string
}

// text returns the plan text of the type.
func (t *Type) text() string { return t.Kind.String() + t.settings }

// declaredType reads the entry of `types` for a field.
func (b *reader) declaredType(name string, n *setting.Node) Type {
	typ := n.Text
	if typ == "" {
		typ = n.Get("type").Str()
		if typ == "" {
			typ = "timestamp"
		}
	}
	typ, unit, hasUnit := strings.Cut(typ, "_")
	t := Type{Name: name, At: n.KeyAt, TypeAt: n.At, Kind: types.Named(typ)}
	f := timefmt.Format{Unit: timefmt.Units[unit]}
	if unit == "days" {
		f.Unit = timefmt.Day
	}
	if hasUnit {
		t.settings = "_" + unit
	}
	var err error
	if layout := n.Get("layout"); layout != nil {
		if f.Layout, err = timefmt.NewParseLayout(layout.Text); err != nil {
			b.Add(layout.At, "", "%v", err)
		} else if hasUnit {
			b.Advise(layout.KeyAt, phrase.Of("write %s", phrase.Option("type", "timestamp").InSQL("types.COLUMN.type")),
				"a field has either a layout or a unit")
		}
		t.settings += plantext.Layout(layout.Text)
	}
	if zone := n.Get("zone"); zone != nil {
		if f.Zone, err = timefmt.LoadZone(zone.Text); err != nil {
			b.Add(zone.At, "", "%v", err)
		}
		t.settings += plantext.Zone(zone.Text)
	}
	if t.settings != "" {
		t.Time = &f
	}
	return t
}

// DeclaredFields returns the fields that some types declare.
func DeclaredFields(declared []Type) []types.Field {
	var all []types.Field
	for _, t := range declared {
		all = append(all, types.Field{Name: t.Name, Type: types.Of(t.Kind)})
	}
	return all
}

// timeFormats returns the formats of the timestamps that have settings, by their names without the given prefix.
func timeFormats(declared []Type, prefix string) map[string]*timefmt.Format {
	all := map[string]*timefmt.Format{}
	for _, t := range declared {
		if name, ok := strings.CutPrefix(t.Name, prefix); ok && t.Time != nil {
			all[name] = t.Time
		}
	}
	return all
}
