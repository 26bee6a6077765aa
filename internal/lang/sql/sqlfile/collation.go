package sqlfile

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// columnCollation returns sqlquery.Column.Collation.
func (r *reader) columnCollation(t *Table, column string, def *ast.ColumnDef) string {
	return r.declaredCollation("column "+column+" of "+t.Name, def.TypeName, def.CollClause)
}

// declaredCollation returns the collation of a column or a domain, or "" for the default. clause may be nil. It refuses
// a collation whose order would be ignored.
func (r *reader) declaredCollation(owner string, t *ast.TypeName, clause *ast.CollateClause) string {
	if clause == nil {
		return r.binder.TypeCollation(t)
	}
	name, err := sqlexpr.CollationNamed(clause.Collname)
	switch at := int(clause.Location); {
	case err != nil && r.readsDatabase(): // the source compares the column with the database's
		r.warnf("%s is ordered by lc_collate, because %v", owner, err)
	case err != nil:
		r.errorf(at, "name a locale such as en_US.utf8 or en-US-x-icu, or remove the COLLATE", "%s cannot be ordered: %v", owner, err)
	case r.Locale.Collation != "", r.Locale.Unicode && sqlexpr.IsCollationC(clause):
		return name
	case collation.IsLinguistic(name):
		r.errorf(at, "add SET lc_collate = 'C', or name another default there; to compare its bytes, remove the COLLATE",
			"%s has the collation %s, which needs the setting lc_collate", owner, name)
	}
	return ""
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
