package pgsource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// columnCaseWarnings warns of each column whose own collation, in the database or in the file, gives it other case rules
// than it has on the other side. caseWarnings compares the defaults.
func columnCaseWarnings(ctx context.Context, c *conn, tables []receiver.Table, columns []usedCollation) (all []warning, _ error) {
	for _, l := range columns {
		t := tables[l.Table]
		if t.Locale == nil || t.Locale.CaseUsers == nil || !slices.Contains(t.ReadColumns, l.Column) {
			continue
		}
		own, isText := t.Collations.Columns[l.Column]
		if !isText || own == "" && l.Name == defaultCollation {
			continue
		}
		rules, err := readCaseRules(ctx, c, l.Name)
		if err != nil {
			return nil, err
		}
		if rules == declaredCaseRules(t, own) {
			continue
		}
		all = append(all, warning{
			text: fmt.Sprintf("column %s of %s has the collation %s, and other case rules in the pipeline, so the rows of %s "+
				"can differ from the database's", l.Column, t.Name, l.Label, strings.Join(t.Locale.CaseUsers, ", ")),
			remedy: l.caseRemedy(t, rules),
		})
	}
	return all, nil
}

// declaredCaseRules returns the rules that the pipeline applies to a column. own is empty for the default collation.
func declaredCaseRules(t receiver.Table, own string) CaseRules {
	name := cmp.Or(own, t.Collations.Default)
	switch {
	case own == collation.C, own == "" && !t.Locale.UnicodeCase:
		return CaseRules{}
	case own == "" && t.Locale.LibcCase, !collation.HasFullCase(name):
		return CaseRules{Unicode: true}
	}
	language, _, _ := strings.Cut(name, "-")
	return CaseRules{Unicode: true, Full: true, Turkish: language == "tr" || language == "az"}
}

func (l usedCollation) caseRemedy(t receiver.Table, rules CaseRules) phrase.Phrase {
	nearest := l.nearest()
	remedy := fmt.Sprintf("declare the column with COLLATE %q", nearest)
	if declaredCaseRules(t, nearest) != rules {
		remedy = "give the column a collation of ICU, in the database too"
	}
	if t.Collations.Default == "" {
		remedy = "SET lc_collate to the database's collation, and " + remedy
	}
	return phrase.Plain(remedy)
}
