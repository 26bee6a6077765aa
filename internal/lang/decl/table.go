package decl

import (
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// LatestField returns the grammar of a table of latest values.
func LatestField() *setting.Field {
	return &setting.Field{
		Name: "latest", Kind: setting.Object, Operator: true,
		Doc: "The latest row per key of a source or stream, for `lookup` or as an updating stream. Tombstones delete " +
			"rows. See [tables.md](tables.md).",
		Fields: append([]*setting.Field{
			{Name: "from", Kind: setting.Name, Required: true, Doc: "The input source or stream."},
			{
				Name: "key", Kind: setting.List, Item: &setting.Field{Kind: setting.Expr}, Required: true,
				Example: "key: string(_key)",
				Doc: "The key fields or expressions. Key columns take the field's name, or `key`, `key2`, … for " +
					"expressions. A null key is a bad record.",
			},
			{
				Name: "fields", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef},
				Default: "known fields, and those that lookups use", Example: "fields: [name, country]",
				Doc: "The non-key fields to keep.",
			},
			{
				Name: "history", Kind: setting.Duration, Min: 1, Default: "none", Example: "history: 30d",
				Doc: "How long replaced rows are kept, in event time, for a `lookup` with `as_of`.",
			},
			{
				Name: "remove", Kind: setting.Expr, Default: "none", Example: `remove: op == "d"`,
				Doc: "If true, deletes the row with this key.",
			},
		}, TTLFields("")...),
	}
}

// Table is a table that keeps the latest row of each key: an entry of `states` with `latest`, or a table in SQL that
// has a primary key.
type Table struct {
	Name     string
	At       diag.Pos
	Settings *setting.Node
	From     *setting.Node // nil if it is invalid
	Key      []Expr
	Remove   *Expr         // nil for none
	Fields   *setting.Node // nil if they are not listed
	History  *setting.Node // nil for none
	TTL      TTL
	// Duplicates is set for a table in SQL that follows the changes of a database, and has no Key.
	Duplicates bool
}

func (b *reader) table(name string, n, settings *setting.Node) *Table {
	t := &Table{
		Name: name, At: n.KeyAt, Settings: settings,
		From: settings.Get("from"), Fields: settings.Get("fields"), History: settings.Get("history"),
		TTL: TTLOf(settings),
	}
	if key := settings.Get("key"); key != nil {
		t.Key = b.tableKey(key)
	}
	if remove := settings.Get("remove"); remove != nil {
		t.Remove = &b.AppendExpr(nil, "", remove)[0]
	}
	return t
}

// tableKey parses the key of a table and names its columns.
func (b *reader) tableKey(key *setting.Node) []Expr {
	if len(key.List) == 0 {
		b.Advise(key.KeyAt, phrase.ByLanguage{YAML: "as in key: id", SQL: "declare a PRIMARY KEY"}, "a table needs a key")
	}
	var all []Expr
	for i, n := range key.List {
		all = b.AppendExpr(all, "key", n)
		x := &all[i]
		if field, ok := x.Parsed.Name(); ok {
			x.Name = field
		} else if i > 0 {
			x.Name += strconv.Itoa(i + 1)
		}
		if slices.ContainsFunc(all[:i], func(other Expr) bool { return other.Name == x.Name }) {
			b.Add(n.At, "", "the key has %s twice", x.Name)
		}
	}
	return all
}

// Named lists the fields of its input that the table names, apart from those of its key.
func (t *Table) Named() []string {
	if t.Remove == nil {
		return t.Fields.Texts()
	}
	return slices.Concat(t.Remove.Parsed.Fields(), t.Fields.Texts())
}

// Text returns the table's part of plan text.
func (t *Table) Text() string {
	step := plantext.Table{Keeps: "latest by " + ExpressionsText(t.Key)}
	if t.Duplicates {
		step.Keeps = "rows with duplicates"
	}
	if t.Fields != nil {
		step.Fields = append([]string{}, t.Fields.Texts()...) // an empty list is encoded too
	}
	if t.Remove != nil {
		step.Options += "; removed if " + t.Remove.Parsed.String()
	}
	if t.History != nil {
		step.Options += plantext.HistoryMark + t.History.Duration.String()
	}
	if ttl := t.TTL.Get(); ttl != nil {
		step.Options += "; " + ttl.String()
	}
	return step.String()
}
