package yaml

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// This file holds the setting `types` of sources and static tables.

func typesField() *field {
	epochs := []string{"timestamp_s", "timestamp_ms", "timestamp_us", "timestamp_ns", "timestamp_days"}
	return &field{
		name: "types", kind: kindMap, keys: kindRef, example: "types: {amount: decimal, placed_at: timestamp}",
		doc: "Field types, checked on every record. Undeclared CSV columns are strings, and JSON fields " +
			"are `any`. See [Times](formats.md#times) for units, layouts and zones.",
		item: &field{
			kind: kindEnum, enum: slices.Concat(types.ScalarNames(), epochs, []string{"any"}), doc: "The field's type.",
			enumOr: &field{kind: kindObject, fields: []*field{
				{
					name: "type", kind: kindEnum, enum: append([]string{"timestamp"}, epochs...), def: "timestamp",
					doc: "The suffix is the unit of numbers since 1970.",
				},
				{name: "layout", kind: kindString, def: "all common layouts", doc: "The time layout, such as `%d/%m/%Y %H:%M`."},
				{name: "zone", kind: kindString, def: "UTC", doc: "The zone for times without one, such as `Europe/Paris`."},
			}},
		},
	}
}

// typeDecl is one entry of `types`.
type typeDecl struct {
	name   string
	at     pos
	typeAt pos
	kind   vec.Kind
	time   *timefmt.Format // nil for a timestamp without settings, and for other kinds
	// settings is the plan text of time; empty if that is nil.
	settings string
}

// text returns the plan text of the type.
func (t *typeDecl) text() string { return t.kind.String() + t.settings }

// declaredType reads the entry of `types` for a field.
func (b *declReader) declaredType(name string, n *node) typeDecl {
	typ := n.text
	if typ == "" {
		if typ = n.get("type").str(); typ == "" {
			typ = "timestamp"
		}
	}
	typ, unit, hasUnit := strings.Cut(typ, "_")
	t := typeDecl{name: name, at: n.keyAt, typeAt: n.at, kind: types.Named(typ)}
	f := timefmt.Format{Unit: timefmt.Units[unit]}
	if unit == "days" {
		f.Unit = timefmt.Day
	}
	if hasUnit {
		t.settings = "_" + unit
	}
	var err error
	if layout := n.get("layout"); layout != nil {
		if f.Layout, err = timefmt.NewParseLayout(layout.text); err != nil {
			b.add(layout.at, "", "%v", err)
		} else if hasUnit {
			b.add(layout.keyAt, "write type: timestamp", "a field has either a layout or a unit")
		}
		t.settings += fmt.Sprintf(" layout %q", layout.text)
	}
	if zone := n.get("zone"); zone != nil {
		if f.Zone, err = timefmt.LoadZone(zone.text); err != nil {
			b.add(zone.at, "", "%v", err)
		}
		t.settings += " zone " + zone.text
	}
	if t.settings != "" {
		t.time = &f
	}
	return t
}

func declaredFields(declared []typeDecl) []types.Field {
	var all []types.Field
	for _, t := range declared {
		all = append(all, types.Field{Name: t.name, Type: types.Of(t.kind)})
	}
	return all
}

// timeFormats returns the formats of the timestamps that have settings, by their names without the given prefix.
func timeFormats(declared []typeDecl, prefix string) map[string]*timefmt.Format {
	all := map[string]*timefmt.Format{}
	for _, t := range declared {
		if name, ok := strings.CutPrefix(t.name, prefix); ok && t.time != nil {
			all[name] = t.time
		}
	}
	return all
}
