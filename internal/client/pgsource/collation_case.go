package pgsource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// addColumnCases adds each column whose own collation, in the database or in the file, gives it other case rules than
// it has on the other side. addDefaultCase compares the defaults.
func (found *comparison) addColumnCases(ctx context.Context, c *conn, tables []receiver.Table, columns []usedCollation) (err error) {
	byCollation := map[string]CaseRules{}
	for _, l := range columns {
		t := tables[l.Table]
		if t.Locale == nil {
			continue
		}
		own, isText := t.Collations.Columns[l.Column]
		if !isText || own == "" && l.Name == defaultCollation {
			continue
		}
		rules, known := byCollation[l.Name]
		if !known {
			if rules, err = readCaseRules(ctx, c, l.Name); err != nil {
				return err
			}
			byCollation[l.Name] = rules
		}
		if rules == declaredCaseRules(t, own) {
			continue
		}
		readers := func(t receiver.Table) []string {
			if !slices.Contains(t.ReadColumns, l.Column) {
				return nil
			}
			return t.Locale.CaseUsers
		}
		cause := fmt.Sprintf("column %s of %s has the collation %s, and other case rules in the pipeline", l.Column, t.Name, l.Label)
		d := receiver.Difference{Cause: cause, Remedy: l.caseRemedy(t, rules), Source: t.Source, Column: l.Column}
		found.add(d, own != "", []receiver.Table{t}, readers)
	}
	return nil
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
	return fullCaseRules(name)
}

// fullCaseRules returns the rules of a collation for which collation.HasFullCase is true.
func fullCaseRules(name string) CaseRules {
	tag, _ := collation.Language(name)
	language, _, _ := strings.Cut(tag, "-")
	return CaseRules{
		Unicode:    true,
		Full:       true,
		Turkish:    language == "tr" || language == "az",
		Greek:      language == "el",
		Lithuanian: language == "lt",
	}
}

func (l usedCollation) caseRemedy(t receiver.Table, rules CaseRules) string {
	nearest := l.nearest()
	remedy := fmt.Sprintf("declare the column with COLLATE %q", nearest)
	if declaredCaseRules(t, nearest) != rules {
		remedy = "give the column a collation of ICU, in the database too"
	}
	if t.Collations.Default == "" {
		remedy = "SET lc_collate to the database's collation, and " + remedy
	}
	return remedy
}
