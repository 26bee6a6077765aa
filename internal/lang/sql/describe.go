package sql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

const lostColumnRemedy = `if it was renamed, add the option renamed."%[1]s" = 'NEW_NAME' to table %[2]s; ` +
	"if it was dropped, add dropped = '%[1]s' to read it as null"

// Describe implements pipeline.Computation.
func (s *script) Describe(pl *plan.Plan) pipeline.Description {
	pl.InSQL = true
	pl.SQLColumns, pl.SpellMigration = s.columns(), spellMigration
	pl.Declarations = &s.content.Declarations
	var text strings.Builder
	var lines, operators []string
	for _, stream := range s.streams {
		text.WriteString(stream.text())
		x := s.binder.Stage(stream.operator)
		if stream.query == nil {
			lines = append(lines, fmt.Sprintf("table %s from %s: %s", stream.name, stream.from, stream.steps[0]))
			operators = append(operators, pipeline.DescribeTable(x))
			continue
		}
		lines = append(lines, fmt.Sprintf("stream %s from %s", stream.name, stream.from))
		for i, step := range stream.steps {
			lines = append(lines, fmt.Sprintf("  %d %s", i+1, step))
		}
		operators = append(operators, pipeline.DescribeEvents(x, stream.steps[len(stream.steps)-1]))
	}
	for _, line := range s.dedupLines() {
		text.WriteString(line + "\n")
		lines = append(lines, line)
	}
	for _, q := range s.queries {
		text.WriteString(q.label() + ": " + q.text() + "\n")
	}
	text.WriteString(s.sharedText())
	if s.windowRetention != 0 {
		fmt.Fprintln(&text, "window retention", s.windowRetention)
	}
	indexes := s.addIndexes(pl)
	pl.Outline = s.outline(pl)
	pl.SinkWindows = s.sinkWindows()
	for _, line := range indexes {
		text.WriteString(line + "\n")
	}
	return pipeline.Description{
		Text: text.String(), Lines: slices.Concat(lines, s.lines(), s.sharedLines(), indexes, operators),
		LostColumnRemedy: lostColumnRemedy,
	}
}

func (s *stream) text() string { return pipeline.StreamText(s.name, []string{s.from}, s.steps) }

// columns returns plan.Plan.SQLColumns.
func (s *script) columns() map[string][]plan.SQLColumn {
	all := map[string][]plan.SQLColumn{}
	add := func(name string, columns []sqlquery.Column, key []string) {
		for _, c := range columns {
			all[name] = append(all[name], plan.SQLColumn{
				Name: c.Name, Type: c.Type, PrimaryKey: slices.Contains(key, c.Name), NotNull: c.NotNull,
				KeepsScale: c.KeepsScale, Collation: c.Collation,
			})
		}
	}
	for _, t := range s.content.Tables {
		add(t.Name, t.Columns, t.Key)
	}
	for _, q := range s.queries {
		if !q.sink {
			add(q.Name, q.Bound.Columns, nil)
		}
	}
	return all
}

// text returns the query's part of the plan text. It includes the chosen plan, because different plans for one query
// have different states.
func (q *query) text() string {
	return fmt.Sprintf("query %s, plan %s, columns %q", q.chosen.Query, q.result.Fingerprint, q.columnNames())
}

// lines describe the queries for people.
func (s *script) lines() (all []string) {
	for _, q := range s.queries {
		var columns []string
		for _, c := range q.Bound.Columns {
			columns = append(columns, c.Name+" "+c.Type.String())
		}
		all = append(append(all, q.label()+" ("+strings.Join(columns, ", ")+")"), q.result.Tree[1:]...)
	}
	return all
}

// Customs implements pipeline.Computation.
func (s *script) Customs() (all []*scalar.Custom) {
	for _, q := range s.queries {
		if q.changes != nil {
			for _, x := range q.target.Changes.Hidden {
				all = append(all, x.Parsed.Customs()...)
			}
		}
	}
	for _, name := range s.functions.Names() {
		c, f := s.functions.Custom(name), s.functions.Lookup(name)
		calls := searchFor(func(x *scalar.Expr) bool { return x.Func == f })
		inQuery := func(q *query) bool { return calls.Finds(q.root) }
		if c != nil && (slices.ContainsFunc(s.queries, inQuery) || s.findsInGeneratedTime(calls)) {
			all = append(all, c)
		}
	}
	return all
}

// spellMigration returns the declaration of a migration, in one line.
func spellMigration(m *plan.Migration) string {
	var statements []string
	for _, s := range decl.MigrationSettings(m, plan.Rename.String) {
		statements = append(statements, "SET migration."+s.Key+" = '"+strings.Join(s.Values, "', '")+"';")
	}
	return strings.Join(statements, " ")
}
