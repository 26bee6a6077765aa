//go:build realkafka && realsql

package processtest

import (
	"fmt"
	"slices"
	"strings"
)

// Every table, view and sink has the bigint columns id, k and v, so any query can read any of them. No two rows have the
// same id, and only v can be null. A table or a view that is wide also has the column w.

// sqlFile is one version of a pipeline.
type sqlFile struct {
	settings   string
	follows    bool        // it follows the views of the database
	failViews  bool        // on_bad_record is fail_view
	migration  string      // the settings that declare one
	migrations int         // how many have been declared so far
	statements []statement // each reads only earlier ones
}

type statementKind int

const (
	tableStatement statementKind = iota
	viewStatement
	plainViewStatement
	sinkStatement
)

// statement declares a table, a view or a sink.
type statement struct {
	kind    statementKind
	name    string
	options string // of a table or a sink
	keyed   bool   // it is a table with a primary key
	wide    bool
	query   shape    // with the names of its inputs
	reads   []string // those names, and NAME.w if it reads that column
	index   string   // the columns of a view's index, if it has one

	imported bool // only the database declares it
}

// shape is a query over the inputs $a and $b. $v stands for a column of $a, and $n for a small number.
type shape struct {
	columns, wideColumn, from string
}

var shapes = []shape{
	{"a.id, a.k, $v AS v", "a.id + a.k", "$a a WHERE $v > $n"},
	{"a.id, a.k, $v + $n AS v", "a.v", "$a a"},
	{"a.k AS id, count(*) AS k, sum($v)::bigint AS v", "max(a.id)", "$a a GROUP BY a.k"},
	{"a.k AS id, count(DISTINCT a.v) AS k, max($v) AS v", "min(a.id)", "$a a GROUP BY a.k HAVING count(*) > 1"},
	{"count(*) AS id, count(a.v) AS k, min($v) AS v", "max(a.k)", "$a a"},
	{"a.id, b.k, $v AS v", "b.v", "$a a JOIN $b b ON b.id = a.k"},
	{"a.id, a.k, b.v", "$v", "$a a LEFT JOIN $b b ON b.id = a.id"},
	{"a.id, a.k, $v AS v", "-a.k", "$a a WHERE NOT EXISTS (SELECT 1 FROM $b b WHERE b.id = a.id)"},
	{"a.id, a.k, $v AS v", "-a.k", "$a a WHERE a.k IN (SELECT k FROM $b WHERE v > $n)"},
	{"a.id, a.k, $v AS v", "-a.k", "$a a WHERE a.v >= (SELECT avg(v) FROM $b)"},
	{"a.id, a.k, $v AS v", "-a.k", "$a a ORDER BY a.v DESC, a.id LIMIT 3"},
	{"a.id, a.k, rank() OVER (PARTITION BY a.k ORDER BY $v) AS v", "a.v", "$a a"},
	{"id, min(k) AS k, count(*) AS v", "max(k)", "(SELECT id, k FROM $a UNION ALL SELECT id, k FROM $b) u GROUP BY id"},
}

// sharingShapes read $b by the same key, and so from one index if it is a table.
var sharingShapes = []shape{
	{"a.id, b.k, $v AS v", "b.v", "$a a LEFT JOIN $b b ON b.id = a.k AND b.v > $n"},
	{"a.id, a.k, b.v", "$v", "$a a JOIN $b b ON b.id = a.k WHERE a.id > $n"},
	{"a.id, a.k, $v AS v", "-a.k", "$a a WHERE NOT EXISTS (SELECT 1 FROM $b b WHERE b.id = a.k AND b.v > a.v + $n)"},
	{"a.id, a.k, $v AS v", "-a.k", "$a a WHERE a.k IN (SELECT id FROM $b WHERE k <> $n)"},
}

// failingShape divides by zero while a group has two rows.
var failingShape = shape{"a.k AS id, count(*) AS k, 12 / (count(*) - 2) AS v", "max(a.id)", "$a a GROUP BY a.k"}

func (st *statement) isView() bool { return st.kind == viewStatement || st.kind == plainViewStatement }

func (st *statement) canFail() bool { return st.query.columns == failingShape.columns }

func (st *statement) selectText() string {
	columns := st.query.columns
	if st.wide {
		columns += ", " + st.query.wideColumn + " AS w"
	}
	return "SELECT " + columns + " FROM " + st.query.from
}

func (st *statement) String() string {
	if st.imported {
		return st.importedText()
	}
	switch st.kind {
	case tableStatement:
		columns := "id bigint NOT NULL, k bigint NOT NULL, v bigint"
		if st.wide {
			columns += ", w bigint"
		}
		if st.keyed {
			columns += ", PRIMARY KEY (id)"
		}
		return fmt.Sprintf("CREATE TABLE %s (%s) WITH (%s);\n", st.name, columns, st.options)
	case sinkStatement:
		return fmt.Sprintf("CREATE TABLE %s WITH (%s) AS %s;\n", st.name, st.options, st.selectText())
	case plainViewStatement:
		return fmt.Sprintf("CREATE VIEW %s AS %s;\n", st.name, st.selectText())
	default:
		return fmt.Sprintf("CREATE MATERIALIZED VIEW %s AS %s;\n", st.name, st.selectText()) + st.indexText()
	}
}

func (st *statement) indexText() string {
	if st.index == "" {
		return ""
	}
	return fmt.Sprintf("CREATE INDEX %s_index ON %[1]s (%s);\n", st.name, st.index)
}

func (f *sqlFile) String() string {
	var b strings.Builder
	b.WriteString(f.settings + f.migration)
	for i := range f.statements {
		b.WriteString(f.statements[i].String())
	}
	return b.String()
}

func (f *sqlFile) clone() *sqlFile {
	c := *f
	c.statements = slices.Clone(f.statements)
	return &c
}

// where returns the statements that meet a condition.
func (f *sqlFile) where(condition func(*statement) bool) (found []*statement) {
	for i := range f.statements {
		if condition(&f.statements[i]) {
			found = append(found, &f.statements[i])
		}
	}
	return found
}

func (f *sqlFile) all(kind statementKind) []*statement {
	return f.where(func(st *statement) bool { return st.kind == kind })
}

func (f *sqlFile) has(name string) bool {
	return f.where(func(st *statement) bool { return st.name == name }) != nil
}

// isRead reports whether a query reads a table, a view or a column NAME.w.
func (f *sqlFile) isRead(name string) bool {
	return f.where(func(st *statement) bool { return slices.Contains(st.reads, name) }) != nil
}

// inputsOf returns what a statement may read. It need not be in the file yet.
func (f *sqlFile) inputsOf(name string) (inputs []*statement) {
	for i := range f.statements {
		st := &f.statements[i]
		if st.name == name {
			break
		}
		if st.kind != sinkStatement && !st.canFail() && (st.imported || !f.importsView(name)) {
			inputs = append(inputs, st)
		}
	}
	return inputs
}

// declare replaces the file's migration with one that makes a decision.
func (f *sqlFile) declare(decision string) {
	f.migrations++
	f.migration = fmt.Sprintf("SET migration.name = 'change-%d';\nSET migration.%s;\n", f.migrations, decision)
}

// forPostgres returns a query of the file's tables and views as one that needs only the tables.
func (f *sqlFile) forPostgres(query string) string {
	var views []string
	for _, st := range f.where((*statement).isView) {
		views = append(views, st.name+" AS MATERIALIZED ("+st.selectText()+")")
	}
	if views == nil {
		return query
	}
	return "WITH " + strings.Join(views, ", ") + " " + query
}

// diff returns the lines that an edit removes and adds.
func (f *sqlFile) diff(edited *sqlFile) string {
	var b strings.Builder
	list := func(sign, text, other string) {
		for line := range strings.Lines(text) {
			if !strings.Contains(other, line) {
				b.WriteString(sign + line)
			}
		}
	}
	list("- ", f.String(), edited.String())
	list("+ ", edited.String(), f.String())
	return b.String()
}
