package decl

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// A sink with the setting `changes` reads a stream of its own, which turns the updates of its input into events.

// The fields that this stream adds for an upsert sink. They are not written.
const (
	HiddenOp    = "__op"
	hiddenKey   = "__key"
	hiddenTopic = "__topic"
)

// NewValues is the value of `changes` with which a sink drops the deletes of its stream.
const NewValues = "new_values"

func changesField() *setting.Field {
	return &setting.Field{
		Name: "changes", Kind: setting.Enum, Enum: []string{"upsert", NewValues}, Example: "changes: upsert",
		Default: "`upsert` by a unique `key`, if the stream can delete rows or has another key",
		Doc: "How the sink writes an updating stream. `upsert` replaces or deletes the row of each changed `key` " +
			"in a table or in Redis, and writes keyed records and tombstones to Kafka. `new_values` writes new and " +
			"changed rows, and drops deletes (YAML only).",
		EnumOr: &setting.Field{Kind: setting.Object, Fields: []*setting.Field{
			{
				Name: "op", Kind: setting.FieldName, Required: true,
				Doc: "Adds a field of this name: `insert` or `delete`. The deletes of a batch come first.",
			},
			{
				Name: "key", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}, Default: "none",
				Doc: "Fields that identify a row. Each changed key then gives one `upsert` or `delete`.",
			},
		}},
	}
}

// Changes is the stream that a sink with the setting `changes` reads.
type Changes struct {
	Stream   string          // its name
	Settings *setting.Node   // the value of `changes`
	From     []*setting.Node // its inputs, which the file lists as those of the sink
	Hidden   []Expr          // the fields that are set before the events are made
	Op       string          // the field that takes the operation
	Key      *setting.Node   // the fields that identify a row; nil for none
	NeedsKey int             // see rel.Events
	Implied  bool            // the file lacks the setting: see Declaration.ImplyUpserts
}

// ImplyUpserts makes the named sinks upsert, although they lack the setting `changes`. Their keys must then be unique.
func (d *Declaration) ImplyUpserts(r *ExprReader, names []string) {
	b := &reader{ExprReader: r, d: d}
	for _, s := range d.Sinks {
		if slices.Contains(names, s.Name) {
			b.readChanges(s, &setting.Node{Text: "upsert", At: s.At, KeyAt: s.At})
			s.Changes.Implied = true
		}
	}
}

// readChanges makes a sink read the changes of its inputs, as the setting n says.
func (b *reader) readChanges(s *Sink, n *setting.Node) {
	c := &Changes{Stream: s.Name + ".changes", Settings: n, From: s.From, Op: HiddenOp, Key: s.Settings.Get("key")}
	switch {
	case n.Text == NewValues:
		return
	case n.Text != "upsert":
		c.Op, c.Key = b.operationField(s, n.Get("op")), n.Get("key")
		if c.Op == "" {
			return
		}
	case s.Connector == "": // it is invalid, which has been reported
		return
	case !s.CanUpsert():
		b.Advise(n.At, phrase.Option("changes.op", "op"),
			"sink %s: the connector %s cannot delete by key", s.Name, s.Connector)
		return
	case c.Key == nil:
		if !s.Settings.Has("key") {
			b.Advise(n.At, phrase.ByLanguage{
				YAML: "add key: to the settings of " + s.Connector,
				SQL:  "add the option key for the connector " + s.Connector,
			}, "sink %s: %s needs a key", s.Name, phrase.Option("changes", "upsert"))
		}
		return
	case s.Table:
		s.Deletes = b.deleteCondition(s)
	default:
		// A delete must go where the row went, so the key and the topic are computed before the row is stored.
		s.Deletes, c.Key = b.deleteCondition(s), &setting.Node{}
		if s.EncodeKey != nil {
			s.EncodeKey.hideIn(c)
		} else {
			c.hide(hiddenKey, s.Key)
		}
		if s.Record.Topic != nil {
			c.hide(hiddenTopic, s.Record.Topic)
		}
	}
	if c.Op == HiddenOp {
		c.NeedsKey = s.notNullKeys(len(c.Key.Texts()))
	}
	s.Changes, s.From = c, []*setting.Node{{Text: c.Stream, At: n.At}}
}

// hide computes an expression of the sink into a hidden field of the key, and makes x read that field.
func (c *Changes) hide(name string, x *Expr) {
	c.Hidden = append(c.Hidden, Expr{Name: name, Node: x.Node, Parsed: x.Parsed})
	c.Key.List = append(c.Key.List, &setting.Node{Text: name, At: x.Node.At})
	x.Parsed = mustParse(name)
}

// operationField checks the setting changes.op and returns its text; "" if it is invalid.
func (b *reader) operationField(s *Sink, n *setting.Node) string {
	switch {
	case n == nil || !b.Settable(n.Text, n.At):
		return ""
	case len(s.Fields) > 0 && !slices.ContainsFunc(s.Fields, setting.HasText(n.Text)):
		b.Add(n.At, "add it to the list", "sink %s lists the fields that it writes, and %s is not one", s.Name, n.Text)
	}
	return n.Text
}

// notNullKeys returns how many of the n fields that identify a row of an upsert sink must not be null.
func (s *Sink) notNullKeys(n int) int {
	switch {
	case s.EncodeKey != nil && len(s.EncodeKey.Fields) > 1: // the schema decides
		return 0
	case !s.Table: // the record's key, and not its topic
		return 1
	case s.Connector == "redis" && n > 1: // the key is a JSON array
		return 0
	}
	return n
}

// CanUpsert reports whether the sink's connector can replace and delete by key.
func (s *Sink) CanUpsert() bool { return s.Table || s.Connector == "kafka" }

// HasUpsertKey reports whether the sink has a valid key by which it can replace and delete.
func (s *Sink) HasUpsertKey() bool {
	return s.Table && s.Settings.Get("key") != nil || s.Connector == "kafka" && s.Key != nil
}

// SettlesDeletes reports whether the sink's settings say which rows are deleted from its destination.
func (s *Sink) SettlesDeletes() bool { return s.statesChanges || s.Settings.Has("delete_if") }

// Hides reports whether a field exists only for the sink's own use.
func (s *Sink) Hides(field string) bool {
	if s.Deletes == nil {
		return false
	}
	isKeyField := s.EncodeKey != nil && slices.Contains(s.Changes.Key.Texts(), field)
	return isKeyField || field == HiddenOp || field == hiddenKey || field == hiddenTopic
}

// deleteCondition returns the condition of the rows that delete their key in an upsert sink: the deletes of its stream,
// and those that its delete_if selects.
func (b *reader) deleteCondition(s *Sink) *expr.Expr {
	text := HiddenOp + ` == "delete"`
	if x := cmp.Or(s.Remove, s.Record.Tombstone); x != nil {
		both, err := b.Parser.Parse(text + " || (" + x.Parsed.String() + ")")
		if err == nil {
			return both
		}
		b.Add(x.Node.At, "set a field to it in the stream", "delete_if cannot be combined with changes: %v", err)
	}
	return mustParse(text)
}

// mustParse parses an expression that this package has written.
func mustParse(text string) *expr.Expr {
	x, err := expr.Parse(text)
	if err != nil {
		panic("decl: " + err.Error())
	}
	return x
}
