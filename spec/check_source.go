package spec

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/op/schemadecode"
)

// newSource returns the graph's source for a declaration, with its event time.
func (c *typeChecker) newSource(d *sourceDecl) *dataflow.Source {
	s := dataflow.NewSource(d.name, c.format(&d.decode, d.header))
	c.warnOfEvents(d)
	n := d.timeField
	if n == nil {
		return s
	}
	if d.timeExpr != nil {
		c.computeTime(s, *d.timeExpr)
		return s
	}
	switch f, ok := dataflow.NewEnv(s.Stage).Use(n.text); {
	case !ok:
		c.add(n.at, nearest(n.text, dataflow.Names(s.Stage.Root.Columns)), "source %s has no field %s", d.name, n.text)
	case f.Type.Kind != vec.Time:
		hint := "declare it: types: {" + n.text + ": timestamp}"
		if dataflow.IsProperty(n.text) {
			hint = ""
		}
		c.add(n.at, hint, "event time needs a timestamp, %s is %s", n.text, typeText(f.Type))
	default:
		s.Stage.Time = f.Index
	}
	return s
}

// addTable adds a static table to the graph.
func (c *typeChecker) addTable(d *staticDecl) {
	t := c.graph.AddTable(d.name, c.format(&d.decode, d.header))
	if d.key != nil && d.decode.kind != "" && !t.SetKey(d.key.text) {
		c.add(d.key.at, nearest(d.key.text, dataflow.Names(t.Columns)), "the table has no column %s", d.key.text)
	}
}

var encodings = map[string]dataflow.Encoding{
	"json": dataflow.JSON, "csv": dataflow.CSV, "string": dataflow.String, "bytes": dataflow.Bytes,
	"avro": dataflow.BySchema, "protobuf": dataflow.BySchema, "parquet": dataflow.BySchema, "debezium": dataflow.BySchema,
}

// format converts the settings decode and types. It checks the declared fields against the header line, if any.
func (c *typeChecker) format(d *decodeDecl, header []string) dataflow.Format {
	for _, t := range d.types {
		if header != nil && !slices.Contains(header, dataflow.DataName(t.name)) {
			c.add(t.at, nearest(t.name, header), "the file has no column %s", t.name)
		}
	}
	f := dataflow.Format{Encoding: encodings[d.kind], Types: declaredFields(d.types), Header: header, Nulls: d.nulls}
	f.Optional, f.WholeTo = d.optional, d.wholeTo
	if d.changes != nil {
		d.changeFormat(&f)
	} else if s := d.schema; s != nil {
		f.Schema = dataflow.Schema{Has: s.has, NewDecoder: s.schemas().NewDecoder}
		for _, sf := range s.fields() {
			f.Schema.Fields = append(f.Schema.Fields, dataflow.Declared(sf.Name, sf.Type.Kind))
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
