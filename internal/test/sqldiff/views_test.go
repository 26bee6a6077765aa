package sqldiff

import (
	"flag"
	"fmt"
	"slices"
	"strings"
)

var (
	first = flag.Uint64("first", 1, "the first seed")
	seeds = flag.Uint64("seeds", 0, "how many cases to generate; by default 20, and 500 in a full run")
)

// view is a materialized view of a case.
type view struct {
	name, query string
	oracle      string // the query for PostgreSQL, if it is another one
	// waits says that rows wait for the watermark, so that the view is complete only after the last batch.
	waits bool
	// sinkless says that compareStore finds no sink of it.
	sinkless bool
}

// pipelineFile returns a file with the views, and a sink of the changes to the first one.
func pipelineFile(views []view) string {
	var b strings.Builder
	if slices.ContainsFunc(views, func(v view) bool { return strings.Contains(v.query, "COLLATE") }) {
		b.WriteString("SET lc_collate = 'C';\n")
	}
	for _, t := range tables {
		fmt.Fprintf(&b, "%s WITH (%s);\n", t.definition(), t.options())
	}
	for _, v := range views {
		fmt.Fprintf(&b, "CREATE MATERIALIZED VIEW %s AS %s\n;\n", v.name, v.query)
	}
	fmt.Fprintf(&b, "CREATE TABLE changes WITH (connector = 'file', dir = 'out', changes.op = 'op') AS SELECT * FROM %s;\n", views[0].name)
	return b.String()
}
