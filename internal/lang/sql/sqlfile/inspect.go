package sqlfile

import (
	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// These functions inspect statements from a database's catalog, before they are put into a file.

// UnsupportedIndex says what keeps the index that a statement creates from being built. It returns "" if nothing does.
func UnsupportedIndex(sql string) (form string) {
	walkText(sql, func(n *ast.Node) {
		if s := n.GetIndexStmt(); s != nil {
			form = unsupportedIndexForm(s)
		}
	})
	return form
}

// walkText visits the nodes of some statements. It visits none if they do not parse, which validating the file reports.
func walkText(sql string, visit func(*ast.Node)) {
	file, _ := parse.Verbatim("", sql)
	for _, s := range file.Statements {
		parse.Walk(s.Stmt, func(n *ast.Node) bool {
			visit(n)
			return true
		})
	}
}
