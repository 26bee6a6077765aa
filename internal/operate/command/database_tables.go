package command

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

// The engine reads a database's table as a topic with one partition. Those mean nothing to a user of the database, so
// the table format leaves them out. JSON and CSV keep them, because programs read those.

// databaseTables names the sources that are tables of a database.
type databaseTables []string

func tablesOf(databases []server.DatabaseStatus) (tables databaseTables) {
	for _, d := range databases {
		tables = append(tables, d.Sources...)
	}
	return tables
}

func (t databaseTables) has(source string) bool { return slices.Contains(t, source) }

// printRows prints rows that have the columns source, topic and partition.
func (t databaseTables) printRows(p Printer, columns []state.Column, rows [][]value.Value) error {
	source := sourceColumn(columns)
	hasTopics := slices.ContainsFunc(rows, func(row []value.Value) bool { return !t.has(row[source].Str()) })
	return printRows(t.printer(p, hasTopics), columns, rows)
}

// printer adapts p for such rows. hasTopics says that some of them can come from other sources.
func (t databaseTables) printer(p Printer, hasTopics bool) Printer {
	if _, isText := p.(*tablePrinter); !isText || len(t) == 0 {
		return p
	}
	return &topicHider{Printer: p, tables: t, hasTopics: hasTopics}
}

// sourceColumn returns the index of the column source, which topic and partition follow.
func sourceColumn(columns []state.Column) int {
	return slices.IndexFunc(columns, func(c state.Column) bool { return c.Name == "source" })
}

// withoutTopic returns a copy of a row or of its columns without the topic and the partition.
func withoutTopic[T any](row []T, source int) []T {
	return slices.Concat(row[:source+1], row[source+3:])
}

// topicHider empties the topic and the partition of database tables. It removes those columns if no row needs them.
type topicHider struct {
	Printer
	tables    databaseTables
	hasTopics bool
	source    int
}

func (h *topicHider) Begin(txid batch.Txid, columns []state.Column) error {
	h.source = sourceColumn(columns)
	if !h.hasTopics {
		columns = withoutTopic(columns, h.source)
	}
	return h.Printer.Begin(txid, columns)
}

func (h *topicHider) Row(row []value.Value) error {
	switch {
	case !h.hasTopics:
		row = withoutTopic(row, h.source)
	case h.tables.has(row[h.source].Str()):
		row = slices.Insert(withoutTopic(row, h.source), h.source+1, nulls(2)...)
	}
	return h.Printer.Row(row)
}
