package sqlfile

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// columnCollation returns sqlquery.Column.Collation. It warns of a COLLATE that has no effect.
func (r *reader) columnCollation(t *Table, column string, def *ast.ColumnDef) string {
	if r.Locale.Collation != "" || def.CollClause == nil || sqlexpr.IsCollationC(def.CollClause) {
		return r.declaredCollation("column "+column+" of "+t.Name, def.TypeName, def.CollClause)
	}
	written := parse.Names(def.CollClause.Collname)
	if name, err := sqlexpr.CollationNamed(def.CollClause.Collname); err != nil || collation.IsLinguistic(name) {
		r.warnf(`column %s of %s is compared by its bytes, as with COLLATE "C", and not by the collation %s; `+
			"SET lc_collate turns collations on", column, t.Name, written[len(written)-1])
	}
	return ""
}

// declaredCollation returns the collation of a column or a domain, or "" for the default. clause may be nil.
func (r *reader) declaredCollation(owner string, t *ast.TypeName, clause *ast.CollateClause) string {
	if clause == nil {
		return r.binder.TypeCollation(t)
	}
	if r.Locale.Collation == "" && (!r.Locale.Unicode || !sqlexpr.IsCollationC(clause)) {
		return ""
	}
	name, err := sqlexpr.CollationNamed(clause.Collname)
	if err != nil { // a dump must stay readable
		r.warnf("%s is ordered by lc_collate, because %v", owner, err)
	}
	return name
}

// indexCollation returns the collation that an index names for a column, or "". ok is false if it is not supported.
func (r *reader) indexCollation(e *ast.IndexElem) (_ string, ok bool) {
	if len(e.Collation) == 0 {
		return "", true
	}
	name, err := sqlexpr.CollationNamed(e.Collation)
	if r.Locale.Collation == "" {
		written := parse.Names(e.Collation)
		return "", slices.Contains([]string{"C", "POSIX", "default"}, written[len(written)-1])
	}
	return cmp.Or(name, r.Locale.Collation), err == nil
}
