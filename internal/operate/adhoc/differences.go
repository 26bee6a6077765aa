package adhoc

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file warns a query that depends on a style of text or a case rule in which its tables' database differs.

// settingUses says which differences affect a statement. It is zero if none can.
type settingUses struct {
	styles    []string // see receiver.Difference
	caseRules bool
	tables    []*Table
	read      map[string][]string // the columns by table, including the generated ones, which a plan no longer has
}

func (b *binding) settingUses(bound *sqlquery.AdHoc) (u settingUses) {
	for _, a := range bound.Assumptions {
		if a.Kind == sqlexpr.DefaultStyle {
			u.styles = append(u.styles, a.Of)
		}
	}
	u.caseRules = slices.Contains(bound.Assumptions, sqlexpr.Assumption{Kind: sqlexpr.SameCaseRules})
	if u.styles == nil && !u.caseRules {
		return u
	}
	u.tables = b.tablesOf(bound)
	results := algebra.Sorted(bound.Order)
	for _, r := range bound.Results {
		results = append(results, r.X.Columns()...)
	}
	trees := append([]*algebra.Node{bound.Rows}, bound.IDs.Shared()...)
	u.read = algebra.ReadColumns(&algebra.Node{Op: algebra.View, In: trees, Columns: [][]algebra.ID{results, nil}})
	return u
}

// isAffected reports whether the statement's results can depend on d, a difference in one of the sources of t.
func (u settingUses) isAffected(t *Table, d receiver.Difference) bool {
	switch {
	case d.Styles != nil:
		return slices.ContainsFunc(d.Styles, func(style string) bool { return slices.Contains(u.styles, style) })
	case d.Source == t.Name:
		return u.caseRules && slices.Contains(u.read[t.Name], d.Column)
	}
	return u.caseRules // any column of a view may come from d.Column
}

// differenceWarnings returns a warning for each difference that affects q. The list may contain duplicates.
func (q *compiled) differenceWarnings(ctx context.Context, snap *pebblestate.Snapshot) (all []string) {
	for _, t := range q.uses.tables {
		bySource := q.catalog.differencesAt(ctx, snap)
		for _, source := range t.sources() {
			for _, d := range bySource[source] {
				if q.uses.isAffected(t, d) {
					all = append(all, d.Effect("this query")+"; "+d.Remedy)
				}
			}
		}
	}
	return all
}

// differencesMaxAge is how long queries share one result of inbox.Differences, which can change without a batch.
const differencesMaxAge = time.Second

// differenceCache has the last result of inbox.Differences.
type differenceCache struct {
	mu       sync.Mutex // guards the fields below; held while the store is read
	at       time.Time
	bySource map[string][]receiver.Difference
}

// differencesAt returns the differences by source, which it caches for differencesMaxAge. If the store cannot be read,
// it returns the previous result, because a warning must not fail a query.
func (c *Catalog) differencesAt(ctx context.Context, snap *pebblestate.Snapshot) map[string][]receiver.Difference {
	last := &c.differences
	last.mu.Lock()
	defer last.mu.Unlock()
	if time.Since(last.at) < differencesMaxAge {
		return last.bySource
	}
	if found, err := inbox.Differences(ctx, snap, c.answers.Plan()); err == nil {
		last.at = time.Now()
		last.bySource = found
	}
	return last.bySource
}
