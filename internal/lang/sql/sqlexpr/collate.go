package sqlexpr

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// Text always has the order of the collation C, so COLLATE changes nothing. In PostgreSQL, C also has its own case rules.

// IsCollationC reports whether a clause names the collation in which only A to Z have a case.
func IsCollationC(c *ast.CollateClause) bool {
	name := unqualified(c.GetCollname())
	return name == "C" || name == "POSIX"
}

func (b *Binder) collate(c *ast.CollateClause, s Scope) sqlfunc.Value {
	v := b.bind(c.Arg, s)
	if name := unqualified(c.Collname); !IsCollationC(c) && name != "default" {
		return b.Errorf(pgerror.UndefinedObject, int(c.Location), "leave it out: text is compared byte by byte",
			"the collation %s is not supported", name)
	}
	collatable := []sqltype.Kind{sqlfunc.Unknown.Kind, sqlfunc.Text.Kind, sqlfunc.Char.Kind, sqltype.Identifier.Kind}
	if !v.Bad() && !slices.Contains(collatable, v.Type.Kind) {
		return b.Errorf(pgerror.DatatypeMismatch, int(c.Location), "", "%s has no collation", v.Type)
	}
	v.Collated = IsCollationC(c)
	return v
}

// usingCaseRules are the functions and operators whose results depend on lc_ctype, besides those named regexp_.
var usingCaseRules = strings.Fields("lower upper initcap ~~* !~~* ~ ~* !~ !~*")

// checkCaseRules reports a COLLATE "C" that would switch off the case rules of lc_ctype for a call or an operator.
func (b *Binder) checkCaseRules(n *ast.Node) {
	if !b.Locale.Unicode {
		return
	}
	name := unqualified(n.GetAExpr().GetName())
	if call := n.GetFuncCall(); call != nil {
		name = FuncName(call)
	}
	if !slices.Contains(usingCaseRules, name) && !strings.HasPrefix(name, "regexp_") {
		return
	}
	parse.Walk(n, func(inner *ast.Node) bool {
		if c := inner.GetCollateClause(); IsCollationC(c) {
			b.Errorf(pgerror.FeatureNotSupported, int(c.Location),
				"leave it out, or use translate() to change only A to Z",
				"COLLATE cannot replace the case rules of lc_ctype")
		}
		return inner.GetSubLink() == nil
	})
}
