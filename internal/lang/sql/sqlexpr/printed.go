package sqlexpr

import "github.com/sqlc-dev/oliphant/ast"

// asWritten undoes what PostgreSQL adds to the arguments of some built-in functions when it prints a view.
func (b *Binder) asWritten(call *ast.FuncCall) *ast.FuncCall {
	if len(call.Args) != 2 || b.CallsRoutine(call) {
		return call
	}
	var rest []*ast.Node
	switch second := call.Args[1]; FuncName(call) {
	case "json_extract_path", "json_extract_path_text", "jsonb_extract_path", "jsonb_extract_path_text":
		if call.FuncVariadic { // VARIADIC ARRAY['a', 'b']
			rest = second.GetAArrayExpr().GetElements()
		}
	case "convert_from", "convert_to":
		if cast := second.GetTypeCast(); cast != nil && unqualified(cast.TypeName.Names) == "name" { // 'UTF8'::name
			rest = []*ast.Node{cast.Arg}
		}
	}
	if len(rest) == 0 {
		return call
	}
	return &ast.FuncCall{
		Funcname: call.Funcname, Args: append([]*ast.Node{call.Args[0]}, rest...), Location: call.Location,
		AggOrder: call.AggOrder, AggFilter: call.AggFilter, AggDistinct: call.AggDistinct, Over: call.Over,
	}
}
