package decl

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

func sourceField() *setting.Field {
	return &setting.Field{
		Name: "source", Kind: setting.Object,
		Fields: slices.Concat(connectorFields(connector.Sources), []*setting.Field{
			sourceDecode(),
			decodeKeyField(),
			tombstonesField(),
			typesField(),
			{Name: "time", Kind: setting.Object, Doc: "Event time, which windows need.", Fields: []*setting.Field{
				{Name: "field", Kind: setting.FieldRef, Doc: "The event time field, declared as a timestamp."},
				{
					Name: "expr", Kind: setting.Expr,
					Doc: "An expression instead of `field`, such as `timestamp(day + \" \" + clock)`.",
				},
				{
					Name: "lateness", Kind: setting.Duration, Default: "0s",
					Doc: "How far out of order events may arrive. The watermark stays this far behind the latest " +
						"event time.",
				},
				{
					Name: "idle", Kind: setting.Duration, Default: "1m",
					Doc: "A partition that has had no new record for this long no longer holds back the watermark.",
				},
				{
					Name: "future", Kind: setting.Duration, Default: "1h",
					Doc: "A row whose time is more than this ahead of the batch timestamp is rejected. It goes to " +
						"`_rejected`, or to `dead_letters` under that policy.",
				},
			}},
			OnBadRecord("Overrides the pipeline's policy."),
			{
				Name: "load", Kind: setting.Enum, Enum: []string{"first"}, Default: "with the others",
				Doc: "Fills this source's tables before any lookup: the other sources wait until it has reached the " +
					"end that it had when the pipeline first started.",
			},
		}),
	}
}

// Source is one of `sources`.
type Source struct {
	Name      string
	At        diag.Pos
	connector string
	Settings  *setting.Node
	Decode    Decode
	OnBad     plan.OnBad
	Time      *plan.EventTime
	TimeField *setting.Node // time.field or time.expr
	TimeExpr  *Expr         // nil with time.field
	// Header holds the columns in the header line of the source's CSV files, if one of them could be read.
	Header []string
	Load   bool // the other sources wait until it has been read

	// FailsViews says that on_bad_record is FailView.
	FailsViews bool

	// Named lists the fields that the pipeline refers to. The language sets it.
	Named []string
	// SQLColumns are read by their SQL types. Only SQL sets them.
	SQLColumns []catalog.SQLColumn
	// OrderedBy describes the queries that read it and whose rows depend on the order of texts. Only SQL sets it.
	OrderedBy []string
	// Collations is for receiver.Table. Only SQL sets it.
	Collations *receiver.Collations
	// TextUses is for receiver.Table. Only SQL sets it.
	TextUses []receiver.TextUse
	// Input is set by Declaration.Connect.
	Input Input
}

// Policy returns the source's on_bad_record.
func (s *Source) Policy() string {
	if s.FailsViews {
		return FailView
	}
	return s.OnBad.String()
}

func (b *reader) source(name string, n *setting.Node) *Source {
	s := &Source{Name: name, At: n.KeyAt, OnBad: OnBadOf(n.Get("on_bad_record"), b.d.onBad)}
	s.FailsViews = b.d.failsViews
	if own := n.Get("on_bad_record"); own != nil {
		s.FailsViews = own.Str() == FailView
	}
	s.connector, s.Settings = n.Operator()
	s.Load = n.Get("load") != nil
	s.Decode = b.decode(n, phrase.Source(name).Spell(b.Speller))
	switch d, traits := n.Get("decode"), connectors.TraitsOf(s.connector); {
	case traits.Replicates:
		b.readReplicated(s, n)
		return s
	case d != nil && s.Decode.Kind == "csv" && !traits.CSV && s.connector != "":
		b.Advise(d.At, phrase.Decode("json"),
			"csv needs a file with a header line; %s records have none", s.connector)
	case d == nil && traits.Decode != nil:
		s.Decode.Kind = traits.Decode(s.Settings.ConnectorValue(s.connector))
	case d == nil && s.connector != "" && !n.Has("decode"):
		b.Add(n.KeyAt, "", "%s needs %s: json, csv, avro, protobuf, parquet, debezium, string or bytes",
			phrase.Source(name), phrase.ByLanguage{YAML: "decode", SQL: "a format"})
	}
	if t := n.Get("time"); t != nil && b.eventTime(s, t) {
		s.Time = &plan.EventTime{}
		for _, o := range []struct {
			name string
			to   *time.Duration
		}{{"lateness", &s.Time.Lateness}, {"idle", &s.Time.Idle}, {"future", &s.Time.Future}} {
			if v := t.Get(o.name); v != nil {
				*o.to = v.Duration
			}
		}
	}
	return s
}

// eventTime reads the field or the expression of a source's setting time, and reports whether it has one.
func (b *reader) eventTime(s *Source, n *setting.Node) bool {
	switch field, x := n.Get("field"), n.Get("expr"); {
	case field != nil && x != nil:
		b.Add(x.KeyAt, "", "time has either a field or an expr")
	case field != nil:
		s.TimeField = field
	case x != nil:
		s.TimeField, s.TimeExpr = x, &b.AppendExpr(nil, "", x)[0]
	case !n.Has("field") && !n.Has("expr"):
		b.Add(n.KeyAt, "", "time needs field or expr")
	}
	return s.TimeField != nil
}

// Input is the connector of a source or of a static table.
type Input struct {
	Source   emitter.Source
	Describe string
	Inputs   []string      // topics or files, as in describe
	Mirrored []string      // what the source's mirror writes; nil if it has none
	Kafka    *kafka.Config // nil for other sources
	Mirror   []string      // equals Mirrored if the mirror is the consumer group Kafka.Group; otherwise nil
}

// MirroredSource has the methods that engine.MirroredSource adds to a source.
type MirroredSource interface {
	Mirror(pipeline, id string, env emitter.Env) (txstate.Mirror, error)
	Mirrored(pipeline string) []string
}

func inputOf(src emitter.Source) Input {
	in := Input{Source: src, Describe: src.Describe()}
	if l, ok := src.(emitter.Listing); ok {
		in.Inputs = l.Inputs()
	}
	return in
}

// connectSource constructs the connector of a source.
func (c *connecting) connectSource(d *Source) Input {
	label := phrase.Source(d.Name).Spell(c.Speller)
	src, ok := constructEntry(c, connector.Sources, connectorUse{d.Name, label, d.At, d.Settings})
	if !ok {
		return Input{}
	}
	in := inputOf(d.Decode.expecting(src))
	if m, ok := src.(MirroredSource); ok {
		in.Mirrored = m.Mirrored(c.d.Name)
		c.unshared(d, in.Mirrored)
	}
	if k := connectors.KafkaConfig(src); k != nil {
		in.Kafka, in.Mirror = k, in.Mirrored
	}
	return in
}

// unshared reports a source whose mirror writes the same thing as that of another source.
func (c *connecting) unshared(d *Source, mirrored []string) {
	for _, what := range mirrored {
		if other, ok := c.mirrored[what]; ok {
			c.Advise(d.At, phrase.Of("give one of them %s, or %s", phrase.Option("group", "NAME"), phrase.Option("group", "off")),
				"sources %s and %s would both write %s", other, d.Name, what)
			return
		}
	}
	for _, what := range mirrored {
		c.mirrored[what] = d.Name
	}
}
