package sqlsink

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A sum of numeric(8,2) has the type numeric, and its values have two digits after the point. Records have no trailing
// zeros, so the statements restore them. A column of type numeric(p,2) would do that too, but it would have to be
// altered whenever the query's scale grows.

// scalesOf returns Config.scales.
func scalesOf(form sinkport.Form) map[string]int {
	scales := map[string]int{}
	for name, t := range form.Types { // order: it is copied to a map
		scales[name] = t.Scale
	}
	return scales
}

// withScale returns the expression for a column's value, padded with zeros if the sink creates its table. It never
// rounds, and leaves keys as they are.
func withScale(cfg *Config, c Column) string {
	name := sqldb.QuoteColumn(c.Name)
	scale := cfg.scales[c.Name]
	if !cfg.Create || scale <= 0 || slices.Contains(cfg.Key, c.Name) {
		return name
	}
	zero := "0." + strings.Repeat("0", scale) // a sum has the larger scale of its operands
	switch c.BaseType() {
	case "numeric":
		return "(" + name + " + " + zero + ")"
	case "numeric[]":
		return "CASE WHEN " + name + " IS NOT NULL THEN ARRAY(SELECT unnest(" + name + ") + " + zero + ") END"
	}
	return name
}
