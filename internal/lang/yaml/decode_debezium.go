package yaml

import (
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
			name: "binary", kind: kindEnum, enum: debezium.BinaryModes, def: "base64, with a warning if a value is also hex",
			doc: "The connector's `binary.handling.mode`, for strings that are declared as `bytes`.",
		},
		{
			name: "dates", kind: kindList, item: &field{kind: kindRef}, def: "none",
			doc: "For JSON without schemas: the columns that count days.",
		},
		{
			name: "renamed", kind: kindMap, keys: kindRef, item: &field{kind: kindList, item: &field{kind: kindRef}},
			example: "renamed: {amount: net_amount}",
			doc:     "The new names of columns that the database has renamed. They are read from the events that lack the column.",
		},
		{
			name: "dropped", kind: kindList, item: &field{kind: kindRef}, def: "none",
			doc: "The columns that the database has dropped. They are null in the events that lack them.",
		},
		{
			name: "placeholder", kind: kindString, def: "Debezium's",
			doc: "The connector's `unavailable.value.placeholder`.",
		},
		{
			name: "transactions", kind: kindName, def: "none", example: "transactions: commits",
			doc: "The source that reads the connector's transaction topic. Batches then end at commits.",
		},
		{
			name: "tables", kind: kindList, item: &field{kind: kindString}, def: "from the events and the topics' names",
			example: "tables: [public.orders]", doc: "With `transactions`: the database tables that this source has events of.",
		},
		{
			name: "transaction_timeout", kind: kindDuration, min: 1, def: "none",
			doc: "With `transactions`: how long to wait for the rest of a transaction before applying it in part.",
		},
	}}
}

// readDebezium reads the settings of a source with decode: debezium.
func (b *declReader) readDebezium(s *sourceDecl, dir string) {
	d, n := &s.decode, s.decode.settings
	d.changes = &debezium.Options{Dates: n.get("dates").texts(), Placeholder: n.get("placeholder").str()}
	d.changes.TextDecimals, d.changes.Binary = n.has("decimals"), n.get("binary").str()
	if flattened := n.get("flattened"); flattened != nil {
		d.changes.Flattened = flattened.yes
	}
	if scales := n.get("scales"); scales != nil {
		d.changes.Scales = map[string]int{}
		for _, name := range scales.keys {
			d.changes.Scales[name] = int(scales.get(name).num)
		}
	}
	if renamed := n.get("renamed"); renamed != nil {
		d.changes.Renamed = map[string][]string{}
		for _, name := range renamed.keys {
			d.changes.Renamed[name] = renamed.get(name).texts()
		}
	}
	d.changes.Dropped = n.get("dropped").texts()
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
	case !n.has("registry") && !b.d.connections().has("registry"):
		b.add(format.at, "registry: {url: http://127.0.0.1:8081}", "source %s: Avro events need a registry", s.name)
	default:
		d.schema = b.schema("avro", n, d.at, dir, "source "+s.name)
	}
}

// changeFormat completes the format of a source of change events.
func (d *decodeDecl) changeFormat(f *catalog.Format) {
	inspector := debezium.InspectJSON(d.changes.Flattened)
	if d.schema != nil {
		inspector = debeziumavro.Inspect(d.schema.registry, d.changes.Flattened)
	}
	f.Schema = catalog.Schema{
		Missing: inspector.Missing, Header: inspector.Header,
		Fields: []types.Field{{Name: catalog.OpField, Type: types.Of(vec.String)}},
		Has:    func(path string) bool { return !strings.Contains(path, ".") },
	}
	f.Changes = func(columns []debezium.Column, mem *vec.Arena) *debezium.Decoder {
		decoder := debezium.NewDecoder(*d.changes, columns, d.changeReader(), mem)
		if d.ignoresZones {
			decoder.IgnoreZones()
		}
		return decoder
	}
}

func (d *decodeDecl) changeReader() debezium.NewReader {
	if d.schema != nil {
		return debeziumavro.NewReader(d.schema.registry)
	}
	return debezium.ReadJSON
}

// transactions returns nil unless the source's batches end at commits.
func (d *decodeDecl) transactions() *debezium.Transactions {
	if d.changes == nil || !d.settings.has("transactions") {
		return nil
	}
	n := d.settings
	t := &debezium.Transactions{Commits: n.get("transactions").str(), Tables: n.get("tables").texts(), NewReader: d.changeReader()}
	if timeout := n.get("transaction_timeout"); timeout != nil {
		t.Timeout = timeout.dur
	}
	return t
}

// hasCommits reports whether another source names this one as that of its transaction topic.
func (d *declaration) hasCommits(source string) bool {
	return slices.ContainsFunc(d.sources, func(s *sourceDecl) bool {
		return s.decode.changes != nil && s.decode.settings.get("transactions").str() == source
	})
}
