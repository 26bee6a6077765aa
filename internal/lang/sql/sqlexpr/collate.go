package sqlexpr

import (
	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// Without SET lc_collate, text always has the order of the collation C. It has the case rules of lc_ctype, unless
// COLLATE "C" switches those off.

// IsCollationC reports whether a clause names the collation in which only A to Z have a case.
func IsCollationC(c *ast.CollateClause) bool {
	name := unqualified(c.GetCollname())
	return name == "C" || name == "POSIX"
}

// CollationNamed returns the sqlfunc.Collation.Name for the name after COLLATE.
func CollationNamed(written []*ast.Node) (string, error) {
	name, _ := lastName(written)
	if name == sqlfunc.DefaultCollation {
		return "", nil
	}
	return sqlfunc.FindCollation(name)
}

func (b *Binder) collate(c *ast.CollateClause, s Scope) sqlfunc.Value {
	v, at := b.bind(c.Arg, s), int(c.Location)
	name, err := CollationNamed(c.Collname)
	switch {
	case b.report(at, err):
		return sqlfunc.Value{}
	case !v.Bad() && !sqlfunc.IsCollatable(v.Type):
		return b.Errorf(pgerror.DatatypeMismatch, at, "", "%s has no collation", v.Type)
	case b.Locale.Collation == "" && name != "" && !IsCollationC(c):
		return b.Errorf(pgerror.UndefinedObject, at,
			"add SET lc_collate = 'C' to the pipeline's SQL file, or name another default there",
			"the collation %s needs the setting lc_collate; without it, text is compared byte by byte", name)
	case b.tracksCollations():
		v.Collation = sqlfunc.Collation{Name: name, Explicit: true}
	}
	v.Collated = IsCollationC(c)
	return v
}

// tracksCollations reports whether the collation of a value can change a result.
func (b *Binder) tracksCollations() bool { return b.Locale.Collation != "" || b.Locale.Unicode }
