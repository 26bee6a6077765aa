package yaml

import (
	"slices"
	"strconv"
	"strings"
)

func latestField() *field {
	return &field{name: "latest", kind: kindObject, operator: true, doc: "The latest row per key of a source or stream, for `lookup` or as an updating stream. Tombstones delete rows. See [tables.md](tables.md).", fields: append([]*field{
		{name: "from", kind: kindName, required: true, doc: "The input source or stream."},
		{name: "key", kind: kindList, item: &field{kind: kindExpr}, required: true, example: "key: string(_key)", doc: "The key fields or expressions. Key columns take the field's name, or `key`, `key2`, … for expressions. A null key is a bad record."},
		{name: "fields", kind: kindList, item: &field{kind: kindRef}, def: "known fields, and those that lookups use", example: "fields: [name, country]", doc: "The non-key fields to keep."},
		{name: "history", kind: kindDuration, min: 1, def: "none", example: "history: 30d", doc: "How long replaced rows are kept, in event time, for a `lookup` with `as_of`."},
		{name: "remove", kind: kindExpr, def: "none", example: `remove: op == "d"`, doc: "If true, deletes the row with this key."},
	}, ttlFields("")...)}
}

// tableDecl is a table that keeps the latest row of each key: an entry of `states` with `latest`, or a table in SQL that
// has a primary key.
type tableDecl struct {
	name     string
	at       pos
	settings *node
	from     *node // nil if it is invalid
	key      []exprDecl
	remove   *exprDecl // nil for none
	fields   *node     // nil if they are not listed
	history  *node     // nil for none
	ttl      ttlDecl
}

func (b *declReader) table(name string, n, settings *node) *tableDecl {
	t := &tableDecl{
		name: name, at: n.keyAt, settings: settings,
		from: settings.get("from"), fields: settings.get("fields"), history: settings.get("history"), ttl: ttlOf(settings),
	}
	if key := settings.get("key"); key != nil {
		t.key = b.tableKey(key)
	}
	if remove := settings.get("remove"); remove != nil {
		t.remove = &b.exprs(nil, "", remove)[0]
	}
	return t
}

// tableKey parses the key of a table and names its columns.
func (b *declReader) tableKey(key *node) []exprDecl {
	if len(key.list) == 0 {
		b.add(key.keyAt, "as in key: id", "a table needs a key")
	}
	var all []exprDecl
	for i, n := range key.list {
		all = b.exprs(all, "key", n)
		x := &all[i]
		if field, ok := x.e.Name(); ok {
			x.name = field
		} else if i > 0 {
			x.name += strconv.Itoa(i + 1)
		}
		if slices.ContainsFunc(all[:i], func(other exprDecl) bool { return other.name == x.name }) {
			b.add(n.at, "", "the key has %s twice", x.name)
		}
	}
	return all
}

// named lists the fields of its input that the table names, apart from those of its key.
func (t *tableDecl) named() []string {
	if t.remove == nil {
		return t.fields.texts()
	}
	return slices.Concat(t.remove.e.Fields(), t.fields.texts())
}

// text returns the table's part of plan text.
func (t *tableDecl) text() string {
	text := "latest by " + expressionsText(t.key)
	if t.fields != nil {
		text += "; fields " + strings.Join(t.fields.texts(), ", ")
	}
	if t.remove != nil {
		text += "; removed if " + t.remove.e.String()
	}
	if t.history != nil {
		text += "; history " + t.history.dur.String()
	}
	if ttl := t.ttl.get(); ttl != nil {
		text += "; " + ttl.String()
	}
	return text
}
