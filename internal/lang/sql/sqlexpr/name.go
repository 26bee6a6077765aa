package sqlexpr

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"
)

// ColumnName returns the name that PostgreSQL gives to a result without AS.
func ColumnName(n *ast.Node) string {
	name, _ := columnName(n)
	return name
}

// columnName also says whether the name is a strong one, which a cast or a CASE around it keeps.
func columnName(n *ast.Node) (name string, strong bool) {
	switch x := n.GetNode().(type) {
	case *ast.Node_ColumnRef:
		return lastName(x.ColumnRef.Fields)
	case *ast.Node_FuncCall:
		return lastName(x.FuncCall.Funcname)
	case *ast.Node_AIndirection:
		if name, ok := lastName(x.AIndirection.Indirection); ok {
			return name, true
		}
		return columnName(x.AIndirection.Arg)
	case *ast.Node_CollateClause:
		return columnName(x.CollateClause.Arg)
	case *ast.Node_TypeCast:
		name, strong = columnName(x.TypeCast.Arg)
		if !strong {
			name, _ = lastName(x.TypeCast.TypeName.Names)
		}
		return name, strong
	case *ast.Node_CaseExpr:
		name, strong = columnName(x.CaseExpr.Defresult)
		if !strong {
			name = "case"
		}
		return name, strong
	case *ast.Node_SubLink:
		return subqueryName(x.SubLink)
	case *ast.Node_SqlvalueFunction:
		return keyword(x.SqlvalueFunction), true
	case *ast.Node_AExpr:
		if x.AExpr.Kind == ast.A_Expr_Kind_AEXPR_NULLIF {
			return "nullif", true
		}
	case *ast.Node_MinMaxExpr:
		if x.MinMaxExpr.Op == ast.MinMaxOp_IS_GREATEST {
			return "greatest", true
		}
		return "least", true
	case *ast.Node_CoalesceExpr:
		return "coalesce", true
	case *ast.Node_RowExpr:
		return "row", true
	case *ast.Node_AArrayExpr:
		return "array", true
	case *ast.Node_GroupingFunc:
		return "grouping", true
	}
	return unnamed, false
}

const unnamed = "?column?"

func lastName(list []*ast.Node) (string, bool) {
	for _, n := range slices.Backward(list) {
		if s := n.GetString_(); s != nil {
			return s.Sval, true
		}
	}
	return unnamed, false
}

func subqueryName(link *ast.SubLink) (name string, strong bool) {
	switch link.SubLinkType {
	case ast.SubLinkType_EXISTS_SUBLINK:
		return "exists", true
	case ast.SubLinkType_ARRAY_SUBLINK:
		return "array", true
	case ast.SubLinkType_EXPR_SUBLINK:
	default:
		return unnamed, false
	}
	query := link.Subselect.GetSelectStmt()
	for query.GetLarg() != nil {
		query = query.Larg
	}
	switch {
	case len(query.GetTargetList()) == 0:
		return "column1", true // the name of the first column of VALUES
	case query.TargetList[0].GetResTarget().GetName() != "":
		return query.TargetList[0].GetResTarget().Name, true
	}
	return ColumnName(query.TargetList[0].GetResTarget().GetVal()), true
}
