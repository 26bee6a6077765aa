package pgsource

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// ALTER TYPE converts the stored values of a generated column, and does not compute them again. After a change from
// numeric(8,1) to numeric(10,3), an old row can have 8.300 where the expression gives 8.330. So such a type is adopted with
// a copy, which checks that the database has what the pipeline will compute.

// declaredColumns returns the columns that are replicated, and then those that are computed.
func declaredColumns(t receiver.Table) []string {
	names := slices.Clone(t.Columns)
	for _, g := range t.Generated {
		names = append(names, g.Name)
	}
	return names
}

// checkConverted fails if a generated column with an adopted type has a value that its expression does not give. The reader
// has locked the table.
func (c *copier) checkConverted(ctx context.Context, t *tableCopy) error {
	for _, declared := range t.Generated {
		g, exists := t.was.Generations[declared.Name]
		if !declared.Converted || !exists || t.was.Unusable[declared.Name] != "" {
			continue
		}
		if g.Expression == "" {
			return errChangedSinceSnapshot
		}
		query := fmt.Sprintf("SELECT 1 FROM %s WHERE (%s) AND %s::text IS DISTINCT FROM (%s)::%s::text LIMIT 1",
			t.was.only(), conditionOf(t.Range), sqldb.QuoteColumn(declared.Name), g.Expression, g.Type)
		row, err := c.reader.row(ctx, "check the generated columns of "+t.Source, query)
		if err != nil {
			return err
		}
		if row != nil {
			return refusal(fmt.Errorf("the generated column %s of %s has values that were computed for its former type",
				declared.Name, t.Name), remedyRecompute(t.was, g))
		}
	}
	return nil
}

// remedyRecompute says how to make the database compute a generated column again. Setting it to DEFAULT does not.
func remedyRecompute(r *relation, g generation) string {
	if g.Input == "" {
		return "drop the column, and add it again"
	}
	return "run UPDATE " + r.only() + " SET " + g.Input + " = " + g.Input
}
