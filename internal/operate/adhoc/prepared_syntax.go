package adhoc

import "github.com/sqlc-dev/oliphant/ast"

// Syntax returns the query's syntax tree, which the caller must not modify.
func (p *Prepared) Syntax() *ast.Node {
	return &ast.Node{Node: &ast.Node_SelectStmt{SelectStmt: p.query}}
}

// DeclaresFunction reports whether the pipeline declares a function of this name, in any schema.
func (c *Catalog) DeclaresFunction(name string) bool {
	for declared := range c.routines { // order: any one decides
		if declared.Name == name {
			return true
		}
	}
	return false
}
