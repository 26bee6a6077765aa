package yaml

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/op/schemadecode"
	"github.com/tridentd/tridentd/internal/plan"
)

// newSource returns the source for a declaration, with its event time.
func (c *typeChecker) newSource(d *sourceDecl) *bind.Source {
	d.decode.ignoresZones = slices.Contains(c.uncorrected.outdated, plan.OutdatedSource(d.name))
	format := c.format(&d.decode, d.header)
	c.m.sql.declareColumns(d.name, &format)
	s := c.b.Source(d.name, &format)
	c.catalog.Sources[d.name] = &catalog.Source{Format: s.Format}
	c.warnOfEvents(d)
	c.checkTransactions(d)
	n := d.timeField
	if n == nil {
		return s
	}
	if d.timeExpr != nil {
		c.computeTime(s, *d.timeExpr)
		return s
	}
	switch f, ok := s.Env().Column(n.text); {
	case !ok:
		c.add(n.at, nearest(n.text, s.Scan.Columns.Names()), "source %s has no field %s", d.name, n.text)
	case f.Type.Kind != vec.Time:
		hint := "declare it: types: {" + n.text + ": timestamp}"
		if catalog.IsProperty(n.text) {
			hint = ""
		}
		c.add(n.at, hint, "event time needs a timestamp, %s is %s", n.text, typeText(f.Type))
	default:
		s.Scan.Time = f.ID
	}
	return s
}

// addTable adds a static table to the plan.
func (c *typeChecker) addTable(d *staticDecl) {
	t := c.b.Table(d.name, new(c.format(&d.decode, d.header)))
	c.tables, c.written.Tables = append(c.tables, t), append(c.written.Tables, t.Node)
	c.catalog.Tables[d.name] = &catalog.Table{Format: t.Format}
	if d.key != nil && d.decode.kind != "" && !t.SetKey(d.key.text) {
		c.add(d.key.at, nearest(d.key.text, t.Node.Columns.Names()), "the table has no column %s", d.key.text)
	}
}

var encodings = map[string]catalog.Encoding{
	"json": catalog.JSON, "csv": catalog.CSV, "string": catalog.String, "bytes": catalog.Bytes,
	"avro": catalog.BySchema, "protobuf": catalog.BySchema, "parquet": catalog.BySchema, "debezium": catalog.BySchema,
}

// format converts the settings decode and types. It checks the declared fields against the header line, if any.
func (c *typeChecker) format(d *decodeDecl, header []string) catalog.Format {
	for _, t := range d.types {
		if header != nil && !slices.Contains(header, catalog.DataName(t.name)) {
			c.add(t.at, nearest(t.name, header), "the file has no column %s", t.name)
		}
	}
	f := catalog.Format{Encoding: encodings[d.kind], Types: declaredFields(d.types), Header: header, Nulls: d.nulls}
	f.Optional, f.WholeTo, f.UnquotedNulls = d.optional, d.wholeTo, d.unquotedNulls
	if d.changes != nil {
		d.changeFormat(&f)
	} else if s := d.schema; s != nil {
		f.Schema = catalog.Schema{Has: s.has, NewDecoder: s.schemas().NewDecoder}
		if s.container && s.avro == nil {
			f.Schema.Missing = schemacodec.MissingInFile
		} else if s.registry != nil && s.avro == nil && s.proto == nil {
			f.Schema.Missing, f.Schema.Header = s.schemas().MissingInRegistry, schemaid.Header(s.format == "protobuf")
		}
		for _, sf := range s.fields() {
			f.Schema.Fields = append(f.Schema.Fields, types.Field{Name: sf.Name, Type: types.Of(sf.Type.Kind)})
		}
	}
	f.Times = timeFormats(d.types, "")
	f.SkipTombstones = d.skipTombstones
	if d.key != nil {
		f.Key = new(c.format(d.key, nil))
		f.Types, f.Key.Types = splitKeyTypes(f.Types)
		f.Key.Times = timeFormats(d.types, expr.Key+".")
	}
	return f
}

func (d *schemaDecl) schemas() schemadecode.Schemas {
	return schemadecode.Schemas{
		Protobuf: d.format == "protobuf", Avro: d.avro, Proto: d.proto, Registry: d.registry, Container: d.container,
	}
}
