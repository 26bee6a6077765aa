package spec

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/debezium/debeziumavro"
)

func debeziumField() *field {
	registry := registryField()
	registry.def, registry.doc = "from `connections`", "The schema registry of Avro events."
	return &field{name: "debezium", kind: kindObject, operator: true, doc: "Debezium's change events.", fields: []*field{
		{name: "format", kind: kindEnum, enum: []string{"json", "avro"}, def: "json", doc: "The connector's converter."},
		registry,
		{
			name: "flattened", kind: kindBool, def: "false",
			doc: "Whether the transform `ExtractNewRecordState` has replaced the events with their rows.",
		},
		{
			name: "scales", kind: kindMap, keys: kindRef, item: &field{kind: kindInt}, example: "scales: {amount: 2}",
			doc: "For JSON without schemas: the scale of each decimal in base64.",
		},
		{
			name: "decimals", kind: kindEnum, enum: []string{"string"}, def: "none",
			doc: "For JSON without schemas: the connector's `decimal.handling.mode`, if it is `string`.",
		},
		{
			name: "dates", kind: kindList, item: &field{kind: kindRef}, def: "none",
			doc: "For JSON without schemas: the columns that count days.",
		},
		{
			name: "placeholder", kind: kindString, def: "Debezium's",
			doc: "The connector's `unavailable.value.placeholder`.",
		},
	}}
}

// readDebezium reads the settings of a source with decode: debezium.
func (b *modeler) readDebezium(s *sourceDecl, dir string) {
	d, n := &s.decode, s.decode.settings
	d.changes = &debezium.Options{Dates: n.get("dates").texts(), Placeholder: n.get("placeholder").str()}
	d.changes.TextDecimals = n.has("decimals")
	if flattened := n.get("flattened"); flattened != nil {
		d.changes.Flattened = flattened.yes
	}
	if scales := n.get("scales"); scales != nil {
		d.changes.Scales = map[string]int{}
		for _, name := range scales.keys {
			d.changes.Scales[name] = int(scales.get(name).num)
		}
	}
	if i := slices.IndexFunc(d.types, func(t typeDecl) bool { return t.name == catalog.OpField }); i >= 0 {
		b.add(d.types[i].at, "remove it", "%s names the operation of a change event, and is a string", catalog.OpField)
	}
	for _, t := range d.types {
		if _, inKey := catalog.KeyPath(t.name); !inKey && strings.Contains(t.name, ".") {
			b.add(t.at, "name the column itself, without after.; parse_json reads a JSON column",
				"%s is not a column of a table", t.name)
		}
	}
	switch format := n.get("format"); {
	case format.str() != "avro":
		if r := n.get("registry"); r != nil {
			b.add(r.keyAt, "format: avro", "source %s: JSON events need no registry", s.name)
		}
	case s.connector != "kafka" && s.connector != "":
		b.add(format.at, "format: json", "avro needs binary records, which a %s source does not have", s.connector)
	case !n.has("registry") && !b.m.connections.has("registry"):
		b.add(format.at, "registry: {url: http://127.0.0.1:8081}", "source %s: Avro events need a registry", s.name)
	default:
		d.schema = b.schema("avro", n, d.at, dir, "source "+s.name)
	}
}

// changeFormat completes the format of a source of change events.
func (d *decodeDecl) changeFormat(f *catalog.Format) {
	f.Schema = catalog.Schema{
		Fields: []types.Field{{Name: catalog.OpField, Type: types.Of(vec.String)}},
		Has:    func(path string) bool { return !strings.Contains(path, ".") },
	}
	f.Changes = func(columns []debezium.Column, mem *vec.Arena) *debezium.Decoder {
		if d.schema != nil {
			return debezium.NewDecoder(*d.changes, columns, debeziumavro.NewReader(d.schema.registry), mem)
		}
		return debezium.NewDecoder(*d.changes, columns, debezium.ReadJSON, mem)
	}
}

// warnOfEvents warns of the streams that take change events for rows, unless something looks at their operation.
func (c *typeChecker) warnOfEvents(d *sourceDecl) {
	if d.decode.changes == nil || slices.Contains(c.m.namedOfSource(d.name), catalog.OpField) {
		return
	}
	for _, s := range c.m.streams {
		if !s.table && slices.ContainsFunc(s.inputs(), named(d.name)) {
			c.warn("stream %s takes each change event of %s as a new row, deletes included; "+
				"read a latest table of the source, or use the field %s", s.name, d.name, catalog.OpField)
		}
	}
}

// checkCapture checks a table that follows a source of change events.
func (s *latestStep) checkCapture(c *typeChecker) {
	for _, x := range s.exprs {
		if name, ok := x.e.Name(); !ok || catalog.IsProperty(name) || name == catalog.OpField {
			c.add(x.n.at, "name the columns of the primary key", "the key of a table of change events consists of columns")
		}
	}
	if n := cmp.Or(s.n.get("remove"), s.n.get("history"), s.n.get("ttl")); n != nil {
		c.add(n.keyAt, "remove it; a stream from the table can filter its rows",
			"a table of change events holds what the database holds, so it takes no %s", n.field.name)
	}
}
