package decl

import (
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// NullsField returns the setting nulls of a join, a lookup or a deduplication, with the description doc.
func NullsField(doc string) *setting.Field {
	return &setting.Field{Name: "nulls", Kind: setting.Enum, Enum: []string{"equal", "distinct"}, Default: "distinct", Doc: doc}
}

// DedupNullsField is NullsField for a deduplication.
func DedupNullsField() *setting.Field {
	return NullsField("With `distinct`, each row whose whole key is null passes. With `equal`, such rows are duplicates " +
		"of each other.")
}

// NullRuleOf reads the setting nulls of an object.
func NullRuleOf(n *setting.Node) plan.NullRule {
	if n.Get("nulls").Str() == "equal" {
		return plan.NullsEqual
	}
	return plan.NullsDistinct
}
