// Package interpret runs SQL queries on a few rows in memory, by evaluating their trees of package algebra in the most
// direct way. It lets the tests of the SQL compiler check results without the engine and its operators.
package interpret

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/test/answers"
)

// Database is a set of tables with their rows.
type Database struct {
	declarations string
	tables       map[string][]map[string]value.Value // each row by the names of its columns
}

// Open returns the database that a script of CREATE TABLE and INSERT INTO ... VALUES creates. Each statement must end its
// last line, and a table can have one INSERT.
func Open(script string) (*Database, error) {
	db := &Database{tables: map[string][]map[string]value.Value{}}
	for statement := range strings.SplitAfterSeq(script, ";\n") {
		if !strings.Contains(statement, "INSERT INTO") {
			db.declarations += statement
		}
	}
	f, err := read(script)
	if err != nil {
		return nil, err
	}
	for _, insert := range f.Sinks {
		root := insert.Bound.Root
		e := &evaluation{db: db, root: root}
		for _, r := range e.rows(root, row{}) {
			named := map[string]value.Value{}
			for i, c := range insert.Bound.Columns {
				named[c.Name] = r[root.Columns[0][i]]
			}
			db.tables[insert.Name] = append(db.tables[insert.Name], named)
		}
		if e.err != nil {
			return nil, e.err
		}
	}
	return db, nil
}

func read(script string) (*sqlfile.File, error) {
	f := sqlfile.Read("test.sql", script, nil, func(string) bool { return false })
	if len(f.Errors) > 0 {
		return nil, pgerror.New(f.Errors[0].Code, f.Errors[0].Msg)
	}
	return f, nil
}

// Bind binds a query as the materialized view v. It returns the first mistake as an error.
func (db *Database) Bind(query string) (*sqlquery.Query, error) {
	f, err := read(db.declarations + "CREATE MATERIALIZED VIEW v AS " + query)
	if err != nil {
		return nil, err
	}
	return f.Views[len(f.Views)-1].Bound, nil
}

// Query binds and runs a query.
func (db *Database) Query(query string) (answers.Result, error) {
	q, err := db.Bind(query)
	if err != nil {
		return answers.Result{}, err
	}
	return db.Run(q)
}

// Run evaluates a query, whose tree may have been planned. It fails if an expression fails for any row.
func (db *Database) Run(q *sqlquery.Query) (result answers.Result, err error) {
	var texts []sqlfunc.Value
	for i, c := range q.Columns {
		text, err := sqlfunc.Cast(sqlfunc.Column(q.Root.Columns[0][i], c.Name, c.Type, true), sqlfunc.Text, sqlfunc.Explicit)
		if err != nil {
			return result, err
		}
		texts = append(texts, text)
		result.Types = append(result.Types, TypeName(c.Type))
		result.Names = append(result.Names, c.Name)
	}
	e := &evaluation{db: db, root: q.Root}
	for _, r := range e.rows(q.Root, row{}) {
		cells := make([]*string, len(texts))
		for i, text := range texts {
			if v := e.value(text.X, r); !v.IsNull() {
				cells[i] = new(v.String())
			}
		}
		result.Rows = append(result.Rows, cells)
	}
	return result, e.err
}

// TypeName returns the name that a type has in answers.Result.
func TypeName(t sqlfunc.Type) string {
	if t.Array {
		return "_" + t.Plain().Name()
	}
	return t.Plain().Name()
}

// row holds the values of a node's columns and of those of enclosing queries. A column that it lacks is null.
type row map[algebra.ID]value.Value
