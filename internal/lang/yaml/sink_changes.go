package yaml

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/lang/expr"
)

// A sink with the setting `changes` reads a stream of its own, which turns the updates of its input into events.

// The fields that this stream adds for an upsert sink. They are not written.
const (
	hiddenOp    = "__op"
	hiddenKey   = "__key"
	hiddenTopic = "__topic"
)

func changesField() *field {
	return &field{
		name: "changes", kind: kindEnum, enum: []string{"upsert"}, def: "new rows only", example: "changes: upsert",
		doc: "Writes the deletes of an updating stream too. `upsert` replaces or deletes the row of each changed `key` " +
			"in a table or in Redis, and writes keyed records and tombstones to Kafka.",
		enumOr: &field{kind: kindObject, fields: []*field{
			{
				name: "op", kind: kindField, required: true,
				doc: "Adds a field of this name: `insert` or `delete`. The deletes of a batch come first.",
			},
			{
				name: "key", kind: kindList, item: &field{kind: kindRef}, def: "none",
				doc: "Fields that identify a row. Each changed key then gives one `upsert` or `delete`.",
			},
		}},
	}
}

// changesDecl is the stream that a sink with the setting `changes` reads.
type changesDecl struct {
	stream   string     // its name
	settings *node      // the value of `changes`
	from     []*node    // its inputs, which the file lists as those of the sink
	hidden   []exprDecl // the fields that are set before the events are made
	op       string     // the field that takes the operation
	key      *node      // the fields that identify a row; nil for none
	needsKey int        // see rel.Events
}

// readChanges makes a sink read the changes of its inputs, as the setting n says.
func (b *declReader) readChanges(s *sinkDecl, n *node) {
	c := &changesDecl{stream: s.name + ".changes", settings: n, from: s.from, op: hiddenOp, key: s.settings.get("key")}
	switch {
	case n.text != "upsert":
		c.op, c.key = b.operationField(s, n.get("op")), n.get("key")
		if c.op == "" {
			return
		}
	case s.connector == "": // it is invalid, which has been reported
		return
	case !s.canUpsert():
		b.add(n.at, "changes: {op: op}", "sink %s: the connector %s cannot delete by key", s.name, s.connector)
		return
	case c.key == nil:
		if !s.settings.has("key") {
			b.add(n.at, "add key: to the settings of "+s.connector, "sink %s: changes: upsert needs a key", s.name)
		}
		return
	case s.table:
		s.deletes = b.deleteCondition(s)
	default:
		// A delete must go where the row went, so the key and the topic are computed before the row is stored.
		s.deletes, c.key = b.deleteCondition(s), &node{}
		c.hide(hiddenKey, s.key)
		if s.record.topic != nil {
			c.hide(hiddenTopic, s.record.topic)
		}
	}
	if c.op == hiddenOp {
		c.needsKey = s.notNullKeys(len(c.key.texts()))
	}
	s.changes, s.from = c, []*node{{text: c.stream, at: n.at}}
}

// hide computes an expression of the sink into a hidden field of the key, and makes x read that field.
func (c *changesDecl) hide(name string, x *exprDecl) {
	c.hidden = append(c.hidden, exprDecl{name: name, n: x.n, e: x.e})
	c.key.list = append(c.key.list, &node{text: name, at: x.n.at})
	x.e = mustParse(name)
}

// operationField checks the setting changes.op and returns its text; "" if it is invalid.
func (b *declReader) operationField(s *sinkDecl, n *node) string {
	switch {
	case n == nil || !b.settable(n.text, n.at):
		return ""
	case len(s.fields) > 0 && !slices.ContainsFunc(s.fields, named(n.text)):
		b.add(n.at, "add it to the list", "sink %s lists the fields that it writes, and %s is not one", s.name, n.text)
	}
	return n.text
}

// notNullKeys returns how many of the n fields that identify a row of an upsert sink must not be null.
func (s *sinkDecl) notNullKeys(n int) int {
	switch {
	case !s.table: // the record's key, and not its topic
		return 1
	case s.connector == "redis" && n > 1: // the key is a JSON array
		return 0
	}
	return n
}

// canUpsert reports whether the sink's connector can replace and delete by key.
func (s *sinkDecl) canUpsert() bool { return s.table || s.connector == "kafka" }

// suggestedChanges returns the value of `changes` that suits the sink.
func (s *sinkDecl) suggestedChanges() string {
	if s.canUpsert() && s.settings.has("key") {
		return "upsert"
	}
	return "{op: op}"
}

// hides reports whether a field exists only for the sink's own use.
func (s *sinkDecl) hides(field string) bool {
	return s.deletes != nil && (field == hiddenOp || field == hiddenKey || field == hiddenTopic)
}

// deleteCondition returns the condition of the rows that delete their key in an upsert sink: the deletes of its stream,
// and those that its delete_if selects.
func (b *declReader) deleteCondition(s *sinkDecl) *expr.Expr {
	text := hiddenOp + ` == "delete"`
	if x := cmp.Or(s.remove, s.record.tombstone); x != nil {
		both, err := b.parser.Parse(text + " || (" + x.e.String() + ")")
		if err == nil {
			return both
		}
		b.add(x.n.at, "set a field to it in the stream", "delete_if cannot be combined with changes: %v", err)
	}
	return mustParse(text)
}

// mustParse parses an expression that this package has written.
func mustParse(text string) *expr.Expr {
	x, err := expr.Parse(text)
	if err != nil {
		panic("spec: " + err.Error())
	}
	return x
}
