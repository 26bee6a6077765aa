package yaml

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

func sourceField() *field {
	return &field{name: "source", kind: kindObject, fields: slices.Concat(connectorFields(connector.Sources), []*field{
		sourceDecode(),
		decodeKeyField(),
		tombstonesField(),
		typesField(),
		{name: "time", kind: kindObject, doc: "Event time, which windows need.", fields: []*field{
			{name: "field", kind: kindRef, doc: "The event time field, declared as a timestamp."},
			{name: "expr", kind: kindExpr, doc: "An expression instead of `field`, such as `timestamp(day + \" \" + clock)`."},
			{name: "lateness", kind: kindDuration, def: "0s", doc: "How far out of order events may arrive. The watermark stays this far behind the latest event time."},
			{name: "idle", kind: kindDuration, def: "1m", doc: "A partition that has had no new record for this long no longer holds back the watermark."},
			{name: "future", kind: kindDuration, def: "1h", doc: "A row whose time is more than this ahead of the batch timestamp is rejected. It goes to `_rejected`, or to `dead_letters` under that policy."},
		}},
		onBadRecord("Overrides the pipeline's policy."),
		{name: "load", kind: kindEnum, enum: []string{"first"}, def: "with the others", doc: "Fills this source's tables before any lookup: the other sources wait until it has reached the end that it had when the pipeline first started."},
	})}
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

	// named lists the fields that the pipeline refers to. The language sets it.
	named []string
	// sqlColumns are read by their SQL types. Only SQL sets them.
	sqlColumns []catalog.SQLColumn
	// input is set by declaration.connect.
	input sourceInput
}

func (b *declReader) source(name string, n *node) *sourceDecl {
	s := &sourceDecl{name: name, at: n.keyAt, onBad: onBadOf(n.get("on_bad_record"), b.d.onBad)}
	s.connector, s.settings = n.operator()
	s.load = n.get("load") != nil
	s.decode = b.decode(n, "source "+name)
	switch d, traits := n.get("decode"), traitsOf(s.connector); {
	case d != nil && s.decode.kind == "csv" && !traits.csv && s.connector != "":
		b.add(d.at, "decode: json", "csv needs a file with a header line; %s records have none", s.connector)
	case d == nil && traits.decode != nil:
		s.decode.kind = traits.decode(s.settings.settingValue(s.connector))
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

// eventTime reads the field or the expression of a source's setting time, and reports whether it has one.
func (b *declReader) eventTime(s *sourceDecl, n *node) bool {
	switch field, x := n.get("field"), n.get("expr"); {
	case field != nil && x != nil:
		b.add(x.keyAt, "", "time has either a field or an expr")
	case field != nil:
		s.timeField = field
	case x != nil:
		s.timeField, s.timeExpr = x, &b.exprs(nil, "", x)[0]
	case !n.has("field") && !n.has("expr"):
		b.add(n.keyAt, "", "time needs field or expr")
	}
	return s.timeField != nil
}

// sourceInput is the connector of a source or of a static table.
type sourceInput struct {
	source   emitter.Source
	describe string
	inputs   []string      // topics or files, as in describe
	mirrored []string      // what the source's mirror writes; nil if it has none
	kafka    *kafka.Config // nil for other sources
	mirror   []string      // mirrored if the mirror is the consumer group kafka.Group, otherwise nil
}

// mirroredSource has the methods that engine.MirroredSource adds to a source.
type mirroredSource interface {
	Mirror(pipeline, id string, env emitter.Env) (txstate.Mirror, error)
	Mirrored(pipeline string) []string
}

func inputOf(src emitter.Source) sourceInput {
	in := sourceInput{source: src, describe: src.Describe()}
	if l, ok := src.(emitter.Listing); ok {
		in.inputs = l.Inputs()
	}
	return in
}

// connectSource constructs the connector of a source.
func (c *checker) connectSource(d *sourceDecl) sourceInput {
	src, ok := constructEntry(c, connector.Sources, connectorUse{d.name, "source " + d.name, d.at, d.settings})
	if !ok {
		return sourceInput{}
	}
	in := inputOf(d.decode.expecting(src))
	if m, ok := src.(mirroredSource); ok {
		in.mirrored = m.Mirrored(c.d.name)
		c.unshared(d, in.mirrored)
	}
	if k := kafkaConfig(src); k != nil {
		in.kafka, in.mirror = k, in.mirrored
	}
	return in
}

// unshared reports a source whose mirror writes the same thing as that of another source.
func (c *checker) unshared(d *sourceDecl, mirrored []string) {
	for _, what := range mirrored {
		if other, ok := c.mirrored[what]; ok {
			c.add(d.at, "give one of them group: NAME, or group: off", "sources %s and %s would both write %s", other, d.name, what)
			return
		}
	}
	for _, what := range mirrored {
		c.mirrored[what] = d.name
	}
}
