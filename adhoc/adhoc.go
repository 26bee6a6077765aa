// Package adhoc adds ad hoc queries in SQL to a program that has its pipelines in Go:
//
//	import _ "github.com/tridentd/tridentd/adhoc"
//
// The command query --sql of package cli, the route /api/v1/sql and the console's SQL page then work, and the command
// run serves PostgreSQL's clients (--pg-listen). The import links PostgreSQL's grammar, which makes the program some
// megabytes larger. Package daemon always has it.
package adhoc

import (
	_ "github.com/tridentd/tridentd/internal/operate/adhoc"   // it registers itself
	_ "github.com/tridentd/tridentd/internal/operate/pgserve" // and so does this
)
