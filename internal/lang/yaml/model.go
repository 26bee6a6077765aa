package yaml

import (
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/plan"
)

// model is the file's content with names resolved and expressions parsed; types are not known yet.
type model struct {
	name        string
	onBad       plan.OnBad
	limits      plan.Limits
	ledger      plan.Ledger
	memory      int64
	rejected    time.Duration // the retention of _rejected
	savepoints  plan.Savepoints
	migration   *plan.Migration
	connections *node
	keeper      *node
	journal     *node
	cluster     *node
	sources     []*sourceDecl
	statics     []*staticDecl
	outside     []*outsideDecl
	streams     []*streamDecl
	sinks       []*sinkDecl
	dead        *deadDecl // nil: there are no dead letters
	queries     []*queryDecl
	tests       []*Test
	sql         *sqlScript // nil for a file in YAML
	outer       *model     // of a query: the pipeline's
	notes       []string
}

// decodeDecl says how a record's value is read.
type decodeDecl struct {
	at            pos
	kind          string // json, csv, string, bytes, avro, protobuf
	nulls         []string
	unquotedNulls bool
	types         []typeDecl
	// Of files: what detection may rely on, and catalog.Format's Optional and WholeTo.
	content  emitter.Content
	optional []string
	wholeTo  string
	renamed  bool // a column of the header line has lost its spaces
	// Of avro and protobuf: what stands in the file, nil for nothing, and what became of it.
	settings     *node
	schema       *schemaDecl
	changes      *debezium.Options // nil unless the kind is debezium
	ignoresZones bool              // of change events: see cdc.CorrectZones

	key            *decodeDecl // from decode_key; nil if keys are not decoded
	skipTombstones bool
}

// sourceDecl is one of `sources`.
type sourceDecl struct {
	name      string
	at        pos
	connector string
	settings  *node
	decode    decodeDecl
	onBad     plan.OnBad
	time      *plan.EventTime
	timeField *node     // time.field or time.expr
	timeExpr  *exprDecl // nil with time.field
	// header holds the columns of a CSV file that could be looked at.
	header []string
	load   bool // the other sources wait until it has been read
}

// staticDecl is a static table of `states`.
type staticDecl struct {
	name   string
	at     pos
	file   *node
	decode decodeDecl
	key    *node
	header []string
}

func (m *model) source(name string) *sourceDecl {
	for _, s := range m.sources {
		if s.name == name {
			return s
		}
	}
	return nil
}

func (m *model) static(name string) *staticDecl {
	for _, s := range m.statics {
		if s.name == name {
			return s
		}
	}
	if m.outer != nil {
		return m.outer.static(name)
	}
	return nil
}

// modeler builds a model. All it finds wrong is reported; what can't be used is left out.
type modeler struct {
	*reporter
	m *model
	// broken are sources and streams that are there but couldn't be used.
	broken []string
	// functions are those of Go that expressions may call.
	functions expr.Parser
}

// build returns the model of a file's settings. script is nil for a file in YAML.
func (b *modeler) build(root *node, script *sqlScript) *model {
	m := &model{name: root.get("pipeline").str(), connections: root.get("connections"), keeper: root.get("zookeeper")}
	b.m, m.sql = m, script
	if n := root.get("pipeline"); names.Reserved(m.name) {
		b.add(n.at, "", "a directory of that name holds the pipelines' savepoints")
	}
	m.onBad = onBadOf(root.get("on_bad_record"), plan.Stop)
	m.limits = b.limits(root.get("batch"))
	m.ledger, m.journal = ledgerOf(root.get("ledger")), root.get("ledger")
	m.cluster = root.get("cluster")
	if n := root.get("rejected").get("retention"); n != nil {
		m.rejected = n.dur
	}
	if n := root.get("memory_limit"); n != nil {
		m.memory = n.num
	}
	m.savepoints, m.migration = savepointsOf(root.get("savepoints")), b.migration(root.get("migration"))
	for _, section := range []string{"sources", "streams"} {
		if n := root.get(section); n != nil {
			b.broken = append(b.broken, n.failed...)
		}
	}
	if n := root.get("sources"); n != nil {
		for _, name := range n.keys {
			m.sources = append(m.sources, b.source(name, n.values[name]))
		}
	}
	if n := root.get("states"); n != nil {
		for _, name := range n.keys {
			if s := b.static(name, n.values[name]); s != nil {
				m.statics = append(m.statics, s)
			}
			if o := b.outside(name, n.values[name]); o != nil {
				m.outside = append(m.outside, o)
			}
			if op, settings := n.values[name].operator(); op == "latest" {
				m.streams = append(m.streams, b.latest(name, n.values[name], settings))
			}
		}
	}
	if n := root.get("streams"); n != nil {
		for _, name := range n.keys {
			if src := m.source(name); src != nil {
				b.add(n.values[name].keyAt, "", "stream %s has the name of a source", name)
			}
			if t := m.stream(name); t != nil {
				b.add(n.values[name].keyAt, "", "stream %s has the name of a table (line %d)", name, t.at.line)
				continue
			}
			m.streams = append(m.streams, b.stream(name, n.values[name]))
		}
	}
	b.queries(root.get("queries"))
	if n := root.get("sinks"); n != nil {
		for _, name := range n.keys {
			m.sinks = append(m.sinks, b.sink(name, n.values[name]))
		}
	}
	script.nameTables(m)
	b.resolve()
	b.deadLetters(root.get("dead_letters"), root.has("dead_letters"))
	b.checkStates()
	m.tests = b.tests(root.get("tests"))
	// The order of the file's sections decides nothing: a plan is in the order of names.
	slices.SortFunc(m.sources, func(a, b *sourceDecl) int { return strings.Compare(a.name, b.name) })
	slices.SortFunc(m.statics, func(a, b *staticDecl) int { return strings.Compare(a.name, b.name) })
	slices.SortFunc(m.outside, func(a, b *outsideDecl) int { return strings.Compare(a.name, b.name) })
	slices.SortFunc(m.streams, func(a, b *streamDecl) int { return strings.Compare(a.name, b.name) })
	slices.SortFunc(m.sinks, func(a, b *sinkDecl) int { return strings.Compare(a.name, b.name) })
	return m
}

func onBadOf(n *node, def plan.OnBad) plan.OnBad {
	switch n.str() {
	case "skip":
		return plan.Skip
	case "dead_letter":
		return plan.DeadLetter
	case "stop":
		return plan.Stop
	}
	return def
}

func (b *modeler) limits(n *node) plan.Limits {
	num := func(name string) int64 {
		if c := n.get(name); c != nil {
			return c.num
		}
		return 0
	}
	dur := func(n *node, name string) time.Duration {
		if c := n.get(name); c != nil {
			return c.dur
		}
		return 0
	}
	r := n.get("retries")
	l := plan.Limits{
		MaxRecords: num("max_records"), MaxBytes: num("max_bytes"), MaxPending: int(num("max_pending")),
		Interval: dur(n, "interval"), Timeout: dur(n, "timeout"),
		Retry: plan.Retry{Min: dur(r, "min"), Max: dur(r, "max"), For: dur(r, "for")},
	}
	if a := r.get("attempts"); a != nil {
		l.Retry.Attempts = int(a.num)
	}
	if l.Retry.Max != 0 && l.Retry.Min > l.Retry.Max {
		b.add(r.get("min").at, "", "retries: min %s is above max %s", l.Retry.Min, l.Retry.Max)
	}
	return l
}

func (b *modeler) source(name string, n *node) *sourceDecl {
	s := &sourceDecl{name: name, at: n.keyAt, onBad: onBadOf(n.get("on_bad_record"), b.m.onBad)}
	s.connector, s.settings = n.operator()
	s.load = n.get("load") != nil
	s.decode = b.decode(n, "source "+name)
	switch d, traits := n.get("decode"), builtinTraits[s.connector]; {
	case d != nil && s.decode.kind == "csv" && !traits.csv && s.connector != "":
		b.add(d.at, "decode: json", "csv needs a file with a header line; %s records have none", s.connector)
	case d == nil && traits.decode != nil:
		s.decode.kind = traits.decode(s.settings)
	case d == nil && s.connector != "" && !n.has("decode"):
		b.add(n.keyAt, "", "source %s needs decode: json, csv, avro, protobuf, string or bytes", name)
	}
	if t := n.get("time"); t != nil && b.eventTime(s, t) {
		s.time = &plan.EventTime{}
		for _, o := range []struct {
			name string
			to   *time.Duration
		}{{"lateness", &s.time.Lateness}, {"idle", &s.time.Idle}, {"future", &s.time.Future}} {
			if v := t.get(o.name); v != nil {
				*o.to = v.dur
			}
		}
	}
	return s
}

// decode reads the settings decode and types of a source or a static table.
func (b *modeler) decode(n *node, what string) decodeDecl {
	var d decodeDecl
	if v := n.get("decode"); v != nil {
		d.at = v.at
		switch op, settings := v.operator(); {
		case op == "csv":
			d.kind, d.nulls = "csv", settings.get("null_values").texts()
			d.unquotedNulls = settings.has("nulls")
		case settings != nil:
			d.kind, d.settings = op, settings
		default:
			d.kind = v.text
		}
	}
	d.skipTombstones = n.get("tombstones").str() == "skip"
	d.key = decodeKeyOf(n.get("decode_key"))
	types := n.get("types")
	if types == nil {
		return d
	}
	ofValue := func(name string) bool { _, inKey := catalog.KeyPath(name); return !inKey }
	if (d.kind == "string" || d.kind == "bytes") && slices.ContainsFunc(types.keys, ofValue) {
		b.add(types.keyAt, "", "%s: types are for json and csv; decode: %s gives the field value", what, d.kind)
		return d
	}
	for _, name := range types.keys {
		t := types.values[name]
		if catalog.IsProperty(name) && ofValue(name) {
			b.add(t.keyAt, "write "+catalog.DataPrefix+name+" for a field of that name in the data",
				"%s is a record property, so its type is fixed", name)
			continue
		}
		d.types = append(d.types, b.declaredType(name, t, d.kind))
	}
	return d
}

func (b *modeler) static(name string, n *node) *staticDecl {
	op, settings := n.operator()
	if op != "static" {
		return nil
	}
	s := &staticDecl{name: name, at: n.keyAt, key: settings.get("key"), file: settings.get("file")}
	s.decode = b.decode(settings, "state "+name)
	if !settings.has("decode") {
		b.add(settings.keyAt, "", "state %s needs decode: csv or json", name)
	}
	return s
}
