package decl

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/debezium/debeziumavro"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

func debeziumField() *setting.Field {
	registry := registryField()
	registry.Default, registry.Doc = "from `connections`", "The schema registry of Avro events."
	return &setting.Field{
		Name: "debezium", Kind: setting.Object, Operator: true, Doc: "Debezium's change events.",
		Fields: []*setting.Field{
			{
				Name: "format", Kind: setting.Enum, Enum: []string{"json", "avro"}, Default: "json",
				Doc: "The connector's converter.",
			},
			registry,
			{
				Name: "flattened", Kind: setting.Bool, Default: "false",
				Doc: "Whether the transform `ExtractNewRecordState` has replaced the events with their rows.",
			},
			{
				Name: "scales", Kind: setting.Map, Keys: setting.FieldRef, Item: &setting.Field{Kind: setting.Int},
				Example: "scales: {amount: 2}",
				Doc:     "For JSON without schemas: the scale of each decimal in base64.",
			},
			{
				Name: "decimals", Kind: setting.Enum, Enum: []string{"string"}, Default: "none",
				Doc: "For JSON without schemas: the connector's `decimal.handling.mode`, if it is `string`.",
			},
			{
				Name: "binary", Kind: setting.Enum, Enum: debezium.BinaryModes,
				Default: "base64; a value that looks like hex is a bad record",
				Doc:     "The connector's `binary.handling.mode`, for strings that are declared as `bytes`.",
			},
			{
				Name: "dates", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}, Default: "none",
				Doc: "For JSON without schemas: the columns that count days.",
			},
			{
				Name: "renamed", Kind: setting.Map, Keys: setting.FieldRef,
				Item:    &setting.Field{Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}},
				Example: "renamed: {amount: net_amount}",
				Doc: "The new names of columns that the database has renamed. They are read from the events that " +
					"lack the column.",
			},
			{
				Name: "dropped", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}, Default: "none",
				Doc: "The columns that the database has dropped. They are null in the events that lack them.",
			},
			{
				Name: "omits_nulls", Kind: setting.Bool, Default: "false",
				Doc: "For JSON without schemas: whether the converter leaves out the columns that are null.",
			},
			{
				Name: "placeholder", Kind: setting.String, Default: "Debezium's",
				Doc: "The connector's `unavailable.value.placeholder`.",
			},
			{
				Name: "one_server", Kind: setting.Bool, Default: "none",
				Doc: "Whether all events come from one server, although the connector's `topic.prefix` has changed. Set `false` for shards.",
			},
			{
				Name: "shared_keys", Kind: setting.Bool, Default: "false",
				Doc: "Whether a key stands for the same row on all servers and in all database tables.",
			},
			{
				Name: "snapshots", Kind: setting.Enum, Enum: []string{"whole", "partial"}, Default: "none",
				Doc: "Whether a table deletes (`whole`) or keeps (`partial`) the rows that a [new snapshot](formats.md#a-new-snapshot) " +
					"lacks. By default the run stops.",
			},
			{
				Name: "accept_risks", Kind: setting.List, Item: &setting.Field{Kind: setting.Enum, Enum: debezium.RiskNames},
				Default: "none", Example: "accept_risks: [new_log]",
				Doc: "The [risks](formats.md#events-that-leave-a-doubt) that do not stop the run.",
			},
			{
				Name: "transactions", Kind: setting.Name, Default: "none", Example: "transactions: commits",
				Doc: "The source that reads the connector's transaction topic. Batches then end at commits.",
			},
			{
				Name: "tables", Kind: setting.List, Item: &setting.Field{Kind: setting.String},
				Default: "from the events and the topics' names",
				Example: "tables: [public.orders]",
				Doc:     "With `transactions`: the database tables that this source has events of.",
			},
			{
				Name: "transaction_timeout", Kind: setting.Duration, Min: 1, Default: "none",
				Doc: "With `transactions`: how long to wait for the rest of a transaction before applying it in part.",
			},
		},
	}
}

var snapshotKinds = map[string]debezium.Snapshots{"whole": debezium.WholeSnapshots, "partial": debezium.PartialSnapshots}

// readDebezium reads the settings of a source with decode: debezium.
func (b *reader) readDebezium(s *Source, dir string) {
	d, n := &s.Decode, s.Decode.Settings
	d.Changes = &debezium.Options{Dates: n.Get("dates").Texts(), Placeholder: n.Get("placeholder").Str()}
	d.Changes.TextDecimals, d.Changes.Binary = n.Has("decimals"), n.Get("binary").Str()
	if flattened := n.Get("flattened"); flattened != nil {
		d.Changes.Flattened = flattened.Bool
	}
	if one := n.Get("one_server"); one != nil {
		d.Changes.OneServer = one.Bool
		d.Changes.Shards = !one.Bool
	}
	if shared := n.Get("shared_keys"); shared != nil {
		d.Changes.SharedKeys = shared.Bool
	}
	if omits := n.Get("omits_nulls"); omits != nil {
		d.Changes.OmitsNulls = omits.Bool
	}
	d.Changes.Snapshots = snapshotKinds[n.Get("snapshots").Str()]
	d.Changes.Accepted = debezium.RisksNamed(n.Get("accept_risks").Texts())
	if scales := n.Get("scales"); scales != nil {
		d.Changes.Scales = map[string]int{}
		for _, name := range scales.Keys {
			d.Changes.Scales[name] = int(scales.Get(name).Int)
		}
	}
	if renamed := n.Get("renamed"); renamed != nil {
		d.Changes.Renamed = map[string][]string{}
		for _, name := range renamed.Keys {
			d.Changes.Renamed[name] = renamed.Get(name).Texts()
		}
	}
	d.Changes.Dropped = n.Get("dropped").Texts()
	if i := slices.IndexFunc(d.Types, func(t Type) bool { return t.Name == catalog.OpField }); i >= 0 {
		b.Add(d.Types[i].At, "remove it", "%s names the operation of a change event, and is a string", catalog.OpField)
	}
	switch format := n.Get("format"); {
	case format.Str() != "avro":
		if r := n.Get("registry"); r != nil {
			b.Advise(r.KeyAt, eventFormat("avro"), "%s: JSON events need no registry", phrase.Source(s.Name))
		}
	case s.connector != "kafka" && s.connector != "":
		b.Advise(format.At, eventFormat("json"), "avro needs binary records, which a %s source does not have", s.connector)
	case !n.Has("registry") && !b.d.connections().Has("registry"):
		b.Advise(format.At, exampleRegistry, "%s: Avro events need a registry", phrase.Source(s.Name))
	default:
		d.Schema = b.schema("avro", n, d.at, dir, phrase.Source(s.Name).Spell(b.Speller))
	}
}

// checkChangeColumns refuses the types of nested fields in change events. In SQL, a dot is part of a column's name.
func (b *reader) checkChangeColumns() {
	for _, s := range b.d.Sources {
		if s.Decode.Changes == nil || s.SQLColumns != nil {
			continue
		}
		for _, t := range s.Decode.Types {
			if _, inKey := catalog.KeyPath(t.Name); !inKey && strings.Contains(t.Name, ".") {
				b.Add(t.At, "name the column itself, without after.; parse_json reads a JSON column",
					"%s is not a column of a table", t.Name)
			}
		}
	}
}

// changeFormat completes the format of a source of change events.
func (d *Decode) changeFormat(f *catalog.Format) {
	inspector := debezium.InspectJSON(d.Changes.Flattened)
	if d.Schema != nil {
		inspector = debeziumavro.Inspect(d.Schema.Registry, d.Changes.Flattened)
	}
	f.Schema = catalog.Schema{
		Missing: inspector.Missing, Header: inspector.Header,
		Fields: []types.Field{{Name: catalog.OpField, Type: types.Of(vec.String)}},
		Has:    func(path string) bool { return !strings.Contains(path, ".") },
	}
	f.Changes = func(columns []debezium.Column, mem *vec.Arena) *debezium.Decoder {
		return debezium.NewDecoder(*d.Changes, columns, d.changeReader(), mem)
	}
}

func (d *Decode) changeReader() debezium.NewReader {
	if d.Schema != nil {
		return debeziumavro.NewReader(d.Schema.Registry)
	}
	return debezium.ReadJSON
}

// Transactions returns nil unless the source's batches end at commits.
func (d *Decode) Transactions() *debezium.Transactions {
	if d.Changes == nil || !d.Settings.Has("transactions") {
		return nil
	}
	n := d.Settings
	t := &debezium.Transactions{
		Commits: n.Get("transactions").Str(), Tables: n.Get("tables").Texts(), NewReader: d.changeReader(),
		OneServer: d.Changes.OneServer,
	}
	if timeout := n.Get("transaction_timeout"); timeout != nil {
		t.Timeout = timeout.Duration
	}
	return t
}

// HasCommits reports whether another source names this one as that of its transaction topic.
func (d *Declaration) HasCommits(source string) bool {
	return slices.ContainsFunc(d.Sources, func(s *Source) bool {
		return s.Decode.Changes != nil && s.Decode.Settings.Get("transactions").Str() == source
	})
}

// eventFormat returns the setting that says how change events are encoded.
func eventFormat(name string) phrase.Setting {
	return phrase.Option("format", name).InSQL("debezium.format")
}
