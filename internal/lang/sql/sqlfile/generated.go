package sqlfile

import (
	"fmt"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// bindGenerated lets queries compute the generated columns of a replicated table, because PostgreSQL's log lacks them. For
// any other source, the option ComputeGenerated decides. It returns the table as its source has it.
func (r *reader) bindGenerated(t *Table) *Table {
	isPostgres := func(o Option) bool { return o.Name() == "connector" && o.Values[0].Text == "postgres" }
	isReplicated := slices.ContainsFunc(t.Options, isPostgres)
	if r.readComputeGenerated(t, isReplicated) && !t.Broken {
		return r.computeGenerated(t)
	}
	if len(t.generated) == 0 || t.Broken || !isReplicated {
		return t
	}
	isGenerated := func(c sqlquery.Column) bool { return t.generated[c.Name] != nil }
	inputs := &sqlquery.Relation{Name: t.Name, Columns: slices.DeleteFunc(slices.Clone(t.Columns), isGenerated), Key: t.Key}
	for i, c := range t.Columns {
		if !isGenerated(c) || slices.Contains(t.Key, c.Name) || c.Name == t.Time {
			continue
		}
		b := r.newBinder()
		b.SearchPath = r.binder.SearchPath
		t.Columns[i].Generated = sqlquery.BindGenerated(b, inputs, c, t.generated[c.Name])
		r.noteCalled(b)
		if mistakes := b.Errors(); len(mistakes) > 0 {
			t.Columns[i].Uncomputed = true
			t.Uncomputed = append(t.Uncomputed,
				fmt.Sprintf("the generated column %s of %s cannot be computed: %s", c.Name, t.Name, mistakes[0].Msg))
			continue
		}
		t.Computed = append(t.Computed, receiver.Generated{Name: c.Name, Type: c.Type, Matches: r.matcherOf(inputs, t.Columns[i])})
	}
	r.Warnings = append(r.Warnings, t.Uncomputed...)
	for _, g := range t.Computed {
		t.ComputedColumns = append(t.ComputedColumns, t.Columns[slices.IndexFunc(t.Columns, isColumn(g.Name))])
	}
	source := *t
	source.Relation = t.WithoutGenerated()
	return &source
}

// matcherOf returns receiver.Generated.Matches for a column. It compares bound expressions, because PostgreSQL prints one
// with further casts, parentheses and schemas.
func (r *reader) matcherOf(inputs *sqlquery.Relation, c sqlquery.Column) func(expression, typeName string) bool {
	unused := r.newBinder()
	return func(expression, typeName string) bool {
		file, errs := parse.Verbatim("", "SELECT ("+expression+")::"+typeName)
		if len(errs) > 0 {
			return false
		}
		b := new(*unused)
		b.File = file
		n := file.Statements[0].Stmt.GetSelectStmt().TargetList[0].GetResTarget().Val
		// Another type matters if it rounds the value.
		if t := b.NewField(c.Name, n.GetTypeCast().TypeName).Type; t == c.Type || t.IsString() || t.IsOpaque() {
			n = n.GetTypeCast().Arg
		}
		other := sqlquery.BindGenerated(b, inputs, c, n)
		return other != nil && other.Equal(c.Generated)
	}
}

// renameInGenerated applies the renaming of a column to the generated ones.
func (t *Table) renameInGenerated(old, name string) {
	t.generated[name] = t.generated[old]
	delete(t.generated, old)
	for _, c := range t.Columns {
		parse.Walk(t.generated[c.Name], func(n *ast.Node) bool {
			if path := n.GetColumnRef().GetFields(); len(path) > 0 && path[len(path)-1].GetString_().GetSval() == old {
				path[len(path)-1].GetString_().Sval = name
			}
			return true
		})
	}
}

// generatedOf returns Table.generated for a name. It is nil unless that is a table's.
func (r *reader) generatedOf(table string) map[string]*ast.Node {
	if t := r.tableOf[r.declared(table)]; t != nil {
		return t.generated
	}
	return nil
}
