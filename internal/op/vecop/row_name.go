package vecop

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
)

// rowNamer names the failing rows among the results of an operator, so that a user can find them in the tables.
type rowNamer struct {
	operator rel.Operator
	columns  []rel.Column
	lineage  rel.Lineage
}

// newRowNamer returns a namer for rows that have the values of the columns for which isDecoded is true.
func newRowNamer(op rel.Operator, isDecoded func(column int) bool) *rowNamer {
	n := &rowNamer{operator: op, columns: op.Defines(), lineage: rel.Lineages{}.Of(op)}
	isMissing := func(part rel.KeyPart) bool { return part.InJoinKey == 0 && !isDecoded(n.indexOf(part.Column)) }
	all := len(n.lineage.Rows)
	n.lineage.Rows = slices.DeleteFunc(n.lineage.Rows, func(r rel.SourceRow) bool {
		return slices.ContainsFunc(r.Key, isMissing)
	})
	n.lineage.Partial = n.lineage.Partial || len(n.lineage.Rows) < all
	return n
}

func (n *rowNamer) indexOf(id rel.ColumnID) int {
	return slices.IndexFunc(n.columns, func(c rel.Column) bool { return c.ID == id })
}

// name returns a text such as "table orders, key 7" or `group (region = "north")`. It is empty for the only row of a
// total. key is the row's key in the operator. If keys do not identify the row, name adds the values of the columns for
// which isRead is true.
func (n *rowNamer) name(key []byte, row []value.Value, isRead func(column int) bool) string {
	var sources []string
	if table, ok := n.operator.(*rel.Latest); ok {
		if !table.Duplicates {
			return "table " + table.State.Name + ", key " + value.KeyText(key)
		}
		sources = append(sources, "table "+table.State.Name)
	}
	for _, source := range n.lineage.Rows {
		if text := n.source(source, key, row); text != "" && !slices.Contains(sources, text) {
			sources = append(sources, text)
		}
	}
	text := ""
	if len(sources) > 0 {
		text = phrase.And(sources)
	}
	var fields []string
	for k, c := range n.columns[:len(row)] {
		if n.lineage.Partial && isRead(k) && c.Name != rel.OutcomeName && !slices.Contains(n.lineage.Computed, c.ID) {
			fields = append(fields, fieldText(c.Name, row[k]))
		}
	}
	if len(fields) == 0 {
		return text
	}
	if text != "" {
		text += ", "
	}
	return text + "row (" + strings.Join(fields, ", ") + ")"
}

// source names one row that a result comes from. It returns "" for a table's row that an outer join has not found.
func (n *rowNamer) source(of rel.SourceRow, key []byte, row []value.Value) string {
	var parts []string
	for _, part := range of.Key {
		switch v := n.valueOf(part, key, row); {
		case of.Table == "":
			parts = append(parts, fieldText(part.Name, v))
		case v.IsNull():
			return ""
		default:
			parts = append(parts, string(value.AppendText(nil, v)))
		}
	}
	if of.Table == "" {
		return "group (" + strings.Join(parts, ", ") + ")"
	}
	return "table " + of.Table + ", key " + strings.Join(parts, ", ")
}

func (n *rowNamer) valueOf(part rel.KeyPart, key []byte, row []value.Value) value.Value {
	if part.InJoinKey == 0 {
		return row[n.indexOf(part.Column)]
	}
	values, err := viewKey(nil, key)
	if err != nil || part.InJoinKey > len(values) {
		return value.NullValue()
	}
	return values[part.InJoinKey-1]
}

func everyColumn(int) bool { return true }

func fieldText(name string, v value.Value) string {
	return cmp.Or(name, "?") + " = " + string(value.AppendJSON(nil, v))
}

// namerFor returns a namer that takes no values but those of the columns that are read, and the key of a group. Which
// others are decoded changes when views are added, and a replay must give the same name.
func (s *stage) namerFor(read []*vec.Column) func(record int32) string {
	isRead := func(k int) bool { return s.vectors[k] != nil && slices.Contains(read, s.vectors[k]) }
	isDecoded := isRead
	if _, ok := s.exchange.Node.(*rel.Aggregate); ok {
		isDecoded = everyColumn
	}
	namer, width := newRowNamer(s.exchange.Node, isDecoded), len(s.columns)
	return func(record int32) string {
		row := slices.Clone(s.values[int(record)*width:][:width])
		for _, unfit := range s.unfit[record] {
			row[namer.indexOf(unfit.column.ID)] = value.StringOf(unfit.Err.Text)
		}
		return namer.name(s.records[record].Key, row, isRead)
	}
}
