package spec

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	connect "github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/columnar"
	"github.com/tridentd/tridentd/internal/expr"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/vec"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/kafkasink"
)

func sinkField() *field {
	return &field{name: "sink", kind: kindObject, fields: []*field{
		{
			name: "from", kind: kindList, required: true, item: &field{kind: kindName}, example: "from: unpaid",
			doc: "The source or stream whose rows go there. A list merges them.",
		},
		{name: "kafka", kind: kindObject, operator: true, doc: "A topic of a Kafka cluster; each batch is one transaction, unless `transactions` says otherwise.", fields: kafkaTarget(
			&field{name: "key", kind: kindExpr, def: "none", example: "key: id", doc: "The records' key, as text; null leaves a record without one. Without keys, the records of a batch go to one partition."},
			&field{name: "partitioner", kind: kindEnum, enum: []string{"murmur2", "crc32", "fnv1a"}, def: "murmur2", doc: "How keys are placed in partitions: as Kafka's own clients do, as librdkafka, or as Sarama."},
		)},
		{name: "file", kind: kindObject, operator: true, doc: "Files in a folder or a bucket: one for each batch, or with `roll` for many.", fields: []*field{
			{name: "dir", kind: kindString, required: true, example: "dir: archive", doc: "The folder; it is made if it isn't there. A relative one is relative to the pipeline's file. Or a bucket and a prefix, as `s3://bucket/prefix?region=eu-west-1`."},
			{name: "by", kind: kindObject, doc: "Folders below `dir` by a time of the rows, as `day=2026-01-31/hour=07`: a batch has one file in each that it has rows for.", example: "by: {field: at, unit: hour}", fields: []*field{
				{name: "field", kind: kindRef, required: true, doc: "A timestamp. Rows where it is null share a folder."},
				{name: "unit", kind: kindEnum, enum: []string{string(filesink.Day), string(filesink.Hour)}, required: true, doc: "How long the time of a folder is, in UTC."},
			}},
			{name: "roll", kind: kindObject, doc: "Batches share files: rows wait, committed and hidden, until a limit is reached or the run ends.", example: "roll: {size: 256MiB, every: 5m}", fields: []*field{
				{name: "size", kind: kindSize, min: 1, def: "128MiB", doc: "How many bytes of rows end a file: as JSON lines, not packed, of all folders together."},
				{name: "every", kind: kindDuration, min: 1, def: "10m", doc: "How long the oldest rows wait, whether more come or not."},
			}},
			{name: "compression", kind: kindEnum, enum: []string{"none", "gzip", "zstd", "snappy"}, def: "none, of Parquet snappy", doc: "How files are packed. Only Parquet has snappy."},
			{name: "scale", kind: kindInt, min: 0, def: strconv.Itoa(filesink.DefaultScale), doc: "How many digits behind the point decimals have in Parquet, of 38 in all. One with more is a bad record."},
		}},
		postgresSink(),
		sqliteSink(),
		httpSink(),
		{
			name: "encode", kind: kindEnum, enum: []string{"json", "csv", "parquet", "avro", "protobuf"}, def: "json",
			doc:    "The form of a record's value. `json`: an object with the row's fields. `csv` and `parquet` are forms of files. `avro`, `protobuf`: a record of a schema, which a file holds; of Kafka only.",
			enumOr: &field{kind: kindObject, fields: encodeFormats()},
		},
		{name: "fields", kind: kindList, item: &field{kind: kindRef}, def: "all that are known", example: "fields: [id, amount]", doc: "The fields to write, in this order. Without it, those that are declared, come of a file's header line, or were made by steps; of JSON documents without declared types they must be named."},
	}}
}

// kafkaTarget are the settings of a topic that is written to, with those that only some know.
func kafkaTarget(more ...*field) []*field {
	fields := append(kafkaConnection(false), &field{name: "topic", kind: kindString, required: true, doc: "The topic. It must exist."})
	return append(append(fields, more...),
		&field{name: "compression", kind: kindEnum, enum: []string{"none", "gzip", "snappy", "lz4", "zstd"}, def: "none", doc: "How records are packed."},
		&field{name: "transactions", kind: kindEnum, enum: []string{"on", "off"}, def: "on", doc: "`off` is for clusters that have no transactions, or forbid them: records are sent at least once, and readers may find a batch again that a crash has cut off."},
		&field{name: "transaction_timeout", kind: kindDuration, min: 1, def: "60s", doc: "After what the brokers give up a transaction whose producer is gone, and within which a batch must be sent."},
		&field{name: "max_record_bytes", kind: kindSize, min: 1, def: "1,000,012 bytes", doc: "The largest record."},
	)
}

// sinkDecl is one of `sinks`.
type sinkDecl struct {
	name      string
	at        pos
	from      []*node
	connector string
	settings  *node
	key       *exprDecl
	remove    *exprDecl // of a table: which rows remove that of their key; nil: none
	fields    []*node
	table     bool      // of a SQL database, which the target's text describes wholly
	file      *fileDecl // nil: another connector
	encode    encodeDecl
}

// fileDecl is what a sink's files look like.
type fileDecl struct {
	format filesink.Format
	by     *node // the field whose time names the folder; nil: no folders
	unit   filesink.Unit
	first  string // where the rows come from that gave the format its columns
}

func (b *modeler) file(s *sinkDecl, form *node) *fileDecl {
	n := s.settings
	d := &fileDecl{format: filesink.Format{Form: filesink.FormJSON, Compression: n.get("compression").str()}}
	if text := form.str(); text == "csv" || text == "parquet" {
		d.format.Form = filesink.Form(text)
	}
	if by := n.get("by"); by != nil {
		d.by, d.unit = by.get("field"), filesink.Unit(by.get("unit").str())
	}
	if c := n.get("compression"); c.str() == "snappy" && d.format.Form != filesink.FormParquet {
		b.add(c.at, "compression: zstd", "only Parquet has snappy")
	}
	if sc := n.get("scale"); sc != nil {
		switch {
		case d.format.Form != filesink.FormParquet:
			b.add(sc.keyAt, "encode: parquet", "scale is that of Parquet's decimals")
		case sc.num > filesink.MaxScale:
			b.add(sc.at, "", "scale is above %d", filesink.MaxScale)
		}
	}
	return d
}

func rollOf(n *node) (r filesink.Roll) {
	if n == nil {
		return r
	}
	r.Size = filesink.DefaultRollSize
	if size := n.get("size"); size != nil {
		r.Size = size.num
	}
	if every := n.get("every"); every != nil {
		r.Every = every.dur
	}
	return r
}

func (d *fileDecl) scale(n *node) int {
	if sc := n.get("scale"); sc != nil {
		return int(sc.num)
	}
	return filesink.DefaultScale
}

// column is a field of the rows as files have it.
func (d *fileDecl) column(name string, t vec.Type, scale int) (col filesink.Column, ok bool) {
	col = filesink.Column{Name: name, Scale: scale}
	if t.Kind == vec.List {
		elem := t.Elem
		if elem == vec.Null {
			elem = vec.String // of the empty list
		}
		col.Type = filesink.TypeList
		col.Elem, ok = columnTypes[elem]
		return col, ok
	}
	col.Type, ok = columnTypes[t.Kind]
	return col, ok
}

var columnTypes = map[vec.Kind]filesink.Type{
	vec.Null: filesink.TypeString, vec.Bool: filesink.TypeBool, vec.Int: filesink.TypeInt, vec.Float: filesink.TypeFloat, vec.Decimal: filesink.TypeDecimal,
	vec.String: filesink.TypeString, vec.Bytes: filesink.TypeBytes, vec.Time: filesink.TypeTimestamp,
}

func (b *modeler) sink(name string, n *node) *sinkDecl {
	s := &sinkDecl{name: name, at: n.keyAt, fields: nil}
	if f := n.get("from"); f != nil {
		s.from = f.list
	}
	for i, f := range s.from {
		if slices.ContainsFunc(s.from[:i], func(g *node) bool { return g.text == f.text }) {
			b.add(f.at, "", "%s is listed twice", f.text)
		}
	}
	if f := n.get("fields"); f != nil {
		s.fields = f.list
	}
	s.connector, s.settings = n.operator()
	form := n.get("encode")
	switch {
	case s.connector == "file":
		s.file = b.file(s, form)
	case form.str() == "csv" || form.str() == "parquet":
		b.add(form.at, "encode: json", "%s is a form of files", form.text)
	}
	switch s.connector {
	case "postgres", "sqlite":
		s.table = true
		for _, f := range []string{"encode", "fields"} {
			if v := n.get(f); v != nil {
				b.add(v.keyAt, "leave it out", "%s doesn't go with a table, whose columns say what is written", f)
			}
		}
		if f := s.settings.get("columns"); f != nil {
			s.fields = f.list
		}
		if r := s.settings.get("delete_if"); r != nil {
			s.remove = &b.exprs(nil, "delete_if", r)[0]
			if !s.settings.has("key") {
				b.add(r.keyAt, "key: id", "delete_if needs the key by which the table's row is found")
			}
		}
	default:
		s.encode = encodeOf(form)
		if k := s.settings.get("key"); k != nil {
			s.key = &b.exprs(nil, "key", k)[0]
		}
	}
	return s
}

// text says what the sink does, without what has no effect on its output.
func (s *sinkDecl) text(target string) string {
	parts := []string{target}
	switch {
	case s.file != nil:
		parts = append(parts, string(s.file.format.Form))
		if s.file.by != nil {
			parts = append(parts, fmt.Sprintf("by %s of %s", s.file.unit, s.file.by.text))
		}
	case !s.table:
		parts = append(parts, s.encode.text())
	}
	if s.key != nil {
		parts = append(parts, "key "+s.key.e.String())
	}
	if s.remove != nil {
		parts = append(parts, "removed if "+s.remove.e.String())
	}
	if len(s.fields) > 0 && !s.table {
		parts = append(parts, "fields "+strings.Join((&node{list: s.fields}).texts(), ", "))
	}
	return strings.Join(parts, ", ") + ", from " + strings.Join(slices.Sorted(slices.Values((&node{list: s.from}).texts())), ", ")
}

func (s *sinkDecl) label() string {
	if s.from == nil { // it takes dead letters
		return s.name
	}
	return "sink " + s.name
}

// targetDecl is what a sink writes to.
type targetDecl struct {
	atLeastOnce bool
	describe    string
	check       func(ctx context.Context, env doctor.Env) []doctor.Finding // nil: it can't be checked
	open        func(pipeline, name string, env plan.Env) (sink.Sink, error)
	// Transactions are those that the target's servers hold; nil: they hold none.
	transactions func(pipeline, name string) (sink.Transactions, error)
	// Of a target of dead letters: what makes a record of one, and what reads them again.
	encode  func(l *deadletter.Letter, r *sink.Record) error
	letters func(ctx context.Context, env plan.Env, pipeline string, yield func(*deadletter.Letter) error) error
}

// sinkTarget checks a sink's settings.
func (c *checker) sinkTarget(s *sinkDecl) targetDecl {
	n := s.settings
	switch s.connector {
	case "postgres", "sqlite":
		return c.tableTarget(s)
	case "http":
		return c.httpTarget(s)
	case "file":
		dir := n.get("dir").str()
		if dir != "" {
			if _, err := filesink.New(filesink.Config{Dir: dir}); err != nil { // it contacts nobody
				msg, hint := saying(err)
				c.add(n.get("dir").at, hint, "%s", msg)
			}
		}
		if s.file == nil {
			t := filesink.DeadLetters(dir)
			return targetDecl{describe: "files", open: t.Open, encode: t.Encode, letters: t.ReadLetters}
		}
		return targetDecl{describe: "files", open: func(pipeline, name string, env plan.Env) (sink.Sink, error) {
			return filesink.Open(filesink.Config{Pipeline: pipeline, Sink: name, Dir: dir, Format: s.file.format, Roll: rollOf(n.get("roll")), Logger: env.Logger}, env.Dir)
		}}
	case "kafka":
		cluster, from, ok := c.cluster(n, s.at, s.label())
		if !ok || len(from.failed)+len(n.failed) > 0 {
			return targetDecl{}
		}
		cfg := kafkasink.Config{Topic: n.get("topic").str(), Compression: n.get("compression").str(), Plain: n.get("transactions").str() == "off"}
		cfg.Partitioner = kafkasink.Partitioners[n.get("partitioner").str()]
		if t := n.get("transaction_timeout"); t != nil {
			cfg.TransactionTimeout = t.dur
		}
		if m := n.get("max_record_bytes"); m != nil {
			if m.num > 1<<30 {
				c.add(m.at, "", "max_record_bytes is above 1GiB")
				return targetDecl{}
			}
			cfg.MaxRecordBytes = int32(m.num)
		}
		if s.encode.subject != nil {
			cfg.Head = s.encode.subject.Head
		}
		// Making one checks the settings and contacts nobody.
		probe, err := connect.NewSink(cluster, cfg, c.m.name, s.name, plan.Env{})
		if err != nil {
			msg, hint := saying(err)
			c.add(n.keyAt, hint, "%s", msg)
			return targetDecl{}
		}
		if err := probe.Close(context.Background()); err != nil {
			panic("spec: a sink that was never claimed doesn't close: " + err.Error())
		}
		check := func(ctx context.Context, env doctor.Env) []doctor.Finding {
			found := connect.CheckSink(ctx, cluster, cfg, c.m.name, s.name)
			if s.encode.subject != nil {
				found = append(found, s.encode.subject.Check(ctx, env)...)
			}
			return found
		}
		describe := "kafka topic " + cfg.Topic
		if cfg.Plain {
			describe += " " + connect.PlainText
		}
		return targetDecl{
			describe: describe, atLeastOnce: cfg.Plain, check: check, encode: connect.EncodeLetter,
			open: func(pipeline, name string, env plan.Env) (sink.Sink, error) {
				return connect.NewSink(cluster, cfg, pipeline, name, env)
			},
			transactions: func(pipeline, name string) (sink.Transactions, error) {
				if cfg.Plain {
					return nil, nil //nolint:nilnil // there are none
				}
				return connect.SinkTransactions(cluster, cfg, pipeline, name)
			},
			letters: func(ctx context.Context, env plan.Env, pipeline string, yield func(*deadletter.Letter) error) error {
				return connect.ReadLetters(ctx, cluster, cfg.Topic, env, pipeline, yield)
			},
		}
	}
	return targetDecl{}
}

// removalKey lists the fields of the record that deletes a row; see sinkDecl.remove.
func (s *sinkDecl) removalKey() []string { return s.settings.get("key").texts() }

// folders returns the timestamp field that selects a row's directory, and the function that names the directory. All
// times of one hour share a directory. The field is nil if the sink has no directories.
func (s *sinkDecl) folders() (by *node, name func(time.Time) string) {
	if s.file == nil {
		return nil, nil
	}
	return s.file.by, func(at time.Time) string { return filesink.Folder(at, s.file.unit) }
}

// newValidator returns a function that rejects an encoded row that the sink cannot store; nil if it stores any.
func (s *sinkDecl) newValidator() func(row []byte) error {
	if s.file == nil {
		return nil
	}
	return s.file.format.Fits()
}

// checkFields checks that the sink can write rows with these fields. It is called once for each path that leads to
// the sink; from names the path in messages.
func (s *sinkDecl) checkFields(r *reporter, fields []columnar.Field, from string) {
	s.fitsSchema(r, fields)
	if s.file != nil {
		s.fileColumns(r, fields, from)
	}
}

// fileColumns takes the columns of CSV and Parquet files from the first path, and compares the other paths with it.
func (s *sinkDecl) fileColumns(r *reporter, fields []columnar.Field, from string) {
	d := s.file
	if d.format.Form == filesink.FormJSON {
		return
	}
	columns := make([]filesink.Column, len(fields))
	for i, f := range fields {
		name := f.Name
		col, ok := d.column(name, f.Type, d.scale(s.settings))
		if !ok && d.format.Form == filesink.FormParquet {
			r.add(s.at, "declare it under types, or leave it out by fields", "sink %s: a column of Parquet needs a type, %s is %s", s.name, name, typeText(expr.Type{Type: f.Type}))
			return
		}
		if columns[i] = col; d.format.Form == filesink.FormCSV {
			columns[i] = filesink.Column{Name: name} // whatever type: all are text
		}
	}
	if d.format.Columns == nil {
		d.format.Columns, d.first = columns, from
		return
	}
	if !slices.Equal(d.format.Columns, columns) {
		r.add(s.at, "name fields that all of them have, of the same types", "sink %s: %s have the columns %s, %s have %s, and a file has one list of them", s.name, from, d.text(columns), d.first, d.text(d.format.Columns))
	}
}

// text lists the columns as files have them: those of CSV have no types.
func (d *fileDecl) text(columns []filesink.Column) string {
	all := make([]string, len(columns))
	for i := range columns {
		all[i] = columns[i].Name
		if d.format.Form == filesink.FormParquet {
			all[i] += " " + columns[i].Type.String()
		}
	}
	return strings.Join(all, ", ")
}

// planSinks returns the sinks of a plan, that of dead letters among them, sorted by name.
func (p *Pipeline) planSinks() []plan.Sink {
	var all []plan.Sink
	for i, s := range p.m.sinks {
		all = append(all, p.sinkTo(s.name, s.text(p.c.targets[i].describe), p.c.targets[i]))
	}
	if p.m.dead != nil {
		all = append(all, p.sinkTo(plan.DeadLettersSink, p.c.dead.describe+", dead letters", p.c.dead))
	}
	slices.SortFunc(all, func(a, b plan.Sink) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (p *Pipeline) sinkTo(name, describe string, target targetDecl) plan.Sink {
	check := target.check
	if check != nil {
		check = func(ctx context.Context, env doctor.Env) []doctor.Finding {
			env.Dir = p.dir
			return target.check(ctx, env)
		}
	}
	out := plan.Sink{Name: name, Describe: describe, AtLeastOnce: target.atLeastOnce, Check: check, Open: func(env plan.Env) (sink.Sink, error) {
		env.Dir = p.dir
		return target.open(p.name, name, env)
	}}
	if target.transactions != nil {
		out.Transactions = func() (sink.Transactions, error) { return target.transactions(p.name, name) }
	}
	return out
}
