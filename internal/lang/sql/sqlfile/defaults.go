package sqlfile

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// writtenDefault is the DEFAULT of a column, as the file has it.
type writtenDefault struct {
	expr  *ast.Node // nil if the column has none
	table string    // the name that the statement gives the table, without its schema
}

// setDefault sets the DEFAULT of a column, or drops it if expr is nil.
func (t *Table) setDefault(column string, expr *ast.Node) {
	name, _ := relname.Parse(t.Name)
	t.defaults[column] = writtenDefault{expr, name.Name}
}

// bindDefaults sets the Defaults of a source. The rows of a database have had theirs applied already.
func (r *reader) bindDefaults(t *Table) {
	if t.Broken || hasChanges(t.Options) {
		return
	}
	t.Defaults = map[string]*catalog.Default{}
	for _, c := range t.Columns {
		written := t.defaults[c.Name]
		if written.expr == nil {
			continue
		}
		b := r.newBinder()
		b.SearchPath = r.binder.SearchPath
		text, isConstant := sqlquery.EvaluateDefault(b, c, written.expr)
		switch {
		case !isConstant:
			t.Defaults[c.Name] = &catalog.Default{Unknown: true}
		case !text.IsNull():
			t.Defaults[c.Name] = &catalog.Default{Text: text.Str()}
			r.noteCalled(b)
			r.withDefaults = append(r.withDefaults, written.table)
		}
	}
}

// DefaultsToNull reports whether a column has a DEFAULT, and that is null.
func (t *Table) DefaultsToNull(column string) bool {
	return t.defaults[column].expr != nil && t.Defaults[column] == nil
}

// usesDefaults reports whether the defaults in a statement can reach a row.
func (f *File) usesDefaults(statement *ast.Node) bool {
	table := statement.GetCreateStmt().GetRelation()
	if table == nil {
		table = statement.GetAlterTableStmt().GetRelation()
	}
	return table != nil && slices.Contains(f.withDefaults, table.Relname)
}
