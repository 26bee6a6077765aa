package adhoc

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// scansForAdvice is the number of scans that must have lacked an index before it is advised.
const scansForAdvice = 10

// indexable lists the stored tables that a CREATE INDEX can reach, each with the view that the statement must name.
func (c *Catalog) indexable() iter.Seq2[*Table, *plan.Relation] {
	return func(yield func(*Table, *plan.Relation) bool) {
		if c.outline == nil {
			return
		}
		for _, r := range c.outline.Relations {
			for _, name := range append([]string{r.Name}, r.Parts...) {
				t := c.byName[name]
				if r.Kind == plan.KindMaterializedView && t != nil && t.Stored != nil && !yield(t, r) {
					return
				}
			}
		}
	}
}

func (c *Catalog) watchScans() {
	for t := range c.indexable() {
		t.rows.WatchScans(c.Locale)
	}
}

// Advice implements query.SQL.
func (e *Engine) Advice() (all []string) {
	c := e.catalog.Load()
	if c == nil {
		return nil
	}
	for t, view := range c.indexable() {
		for _, x := range t.rows.MissingIndexes() {
			if statement, ok := createIndex(view, x.Columns); ok && x.Scans >= scansForAdvice {
				all = append(all, fmt.Sprintf("%s: %d reads have scanned about %s for a few; add this to %s, and reload: %s",
					view.Label(), x.Scans, phrase.Count(x.Rows, "row", "rows"), c.outline.File, statement))
			}
		}
	}
	slices.Sort(all)
	return all
}

// createIndex returns the statement for an index. ok is false if only a part of the view has one of the columns.
func createIndex(view *plan.Relation, columns []plan.IndexColumn) (statement string, ok bool) {
	var items []string
	for _, c := range columns {
		if !slices.ContainsFunc(view.Columns, func(own plan.RelationColumn) bool { return own.Name == c.Name }) {
			return "", false
		}
		item := parse.Identifier(c.Name)
		if c.Descending {
			item += " DESC"
		}
		items = append(items, item)
	}
	return "CREATE INDEX ON " + sqlquery.Spelling(view.Name) + " (" + strings.Join(items, ", ") + ");", true
}
