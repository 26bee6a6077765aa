// Package rules rewrites a relational plan into one that computes the same results at a lower cost.
//
// Each rule is one function from a plan to a plan, in a file of its own. The file of the same name in testdata shows
// plans before and after it.
//
// The order of a YAML pipeline's steps decides the names of its states and which rows are rejected, so the rules change
// only what a user cannot observe.
package rules

import "github.com/tridentd/tridentd/internal/compile/rel"

// Rule is a named rewrite.
type Rule struct {
	Name  string
	Apply func(*rel.Plan) *rel.Plan
}

// All lists the rules in the order in which they are applied.
var All = []Rule{
	{"drop_new_values", DropNewValues},
	{"prune_columns", PruneColumns},
	{"write_blind", WriteBlind},
}

// Optimize applies all rules.
func Optimize(p *rel.Plan) *rel.Plan {
	for _, r := range All {
		p = r.Apply(p)
	}
	return p
}
