package pgsource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// ALTER TYPE converts the stored values of a generated column, and does not compute them again. After a change from
// numeric(8,1) to numeric(10,3), an old row can have 8.300 where the expression gives 8.330. So such a type needs a
// copy, which checks that the database has what the pipeline will compute, whether it is adopted or declared in the file.

// declaredColumns returns the columns that are replicated, and then those that are computed.
func declaredColumns(t receiver.Table) []string {
	names := slices.Clone(t.Columns)
	for _, g := range t.Generated {
		names = append(names, g.Name)
	}
	return names
}

// conversionGap is the gap of a table with a suspect generated column that has been altered or declared since its copy.
func conversionGap(t receiver.Table, was, is *relation) gap {
	for _, declared := range t.Generated {
		old, existed := was.Generations[declared.Name]
		now := is.Generations[declared.Name]
		isComputed := now.Expression != "" && is.Unusable[declared.Name] == ""
		isSame := old.OID == now.OID || isResized(was.Types[declared.Name].as(declared.Type), is.Types[declared.Name].as(declared.Type))
		isChecked := isSame && old.Expression != ""
		if existed && now.Suspect && isComputed && !isChecked {
			return doubtful("its generated column %s may have values that were computed for another type", declared.Name)
		}
	}
	return gap{}
}

// isResized reports whether an integer or a text has got another size, which changes none of its values.
func isResized(was, is sqltype.Type) bool {
	return was != is && (was.IsInt() && is.IsInt() || was.Is(sqltype.Text) && is.Is(sqltype.Text))
}

// checkConverted fails if a generated column that may have had another type has a value that its expression does not give.
// The reader has locked the table.
func (c *copier) checkConverted(ctx context.Context, t *tableCopy) error {
	if t.valuesChecked {
		return nil
	}
	for _, declared := range t.Generated {
		g, exists := t.was.Generations[declared.Name]
		mayDiffer := declared.Converted || g.Suspect
		if !mayDiffer || !exists || t.was.Unusable[declared.Name] != "" {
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
			return c.refuseValues(t.Table, receiver.Fault{
				Cause: fmt.Sprintf("the generated column %s of %s has values that differ from its expression, as after ALTER TYPE",
					declared.Name, t.Name),
				Remedy: remedyRecompute(t.was, g),
			})
		}
	}
	t.valuesChecked = true
	return nil
}

// copyFault is a fault that only a copy can find. It lasts long enough to suspend its table, whose resync then checks again.
type copyFault struct {
	receiver.Fault
	until time.Time
}

// refuseValues ends a copy. Under follow_schema that must not end the run, so the next session suspends the table.
func (c *copier) refuseValues(t receiver.Table, f receiver.Fault) error {
	const lasts = 5 * time.Second
	if !t.Follows || c.forked || c.whole {
		return refusal(errors.New(f.Cause), f.Remedy)
	}
	c.copyFaults[t.Source] = copyFault{Fault: f, until: time.Now().Add(lasts)}
	return errStartAgain
}

// remedyRecompute says how to make the database compute a generated column again. Setting it to DEFAULT does not.
func remedyRecompute(r *relation, g generation) string {
	if g.Input == "" {
		return "drop the column, and add it again"
	}
	return "run UPDATE " + r.only() + " SET " + g.Input + " = " + g.Input
}
