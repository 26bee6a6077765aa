package pgsource

import (
	"cmp"
	"context"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// The server prints the expression of a generated column only with a lock on its table. All tables wait for a check of the
// catalog, so that must not wait for the lock. It asks once for each connection, and otherwise relies on the stored text.

// unknownExpression stands for the expression of a table that is locked.
const unknownExpression = "…"

// readExpressions sets generation.Expression for the declared columns, and column.Generated. It sets r.Locked if the
// expression of a computed column is not known.
func (r *relation) readExpressions(ctx context.Context, c *conn, t receiver.Table) error {
	locked := false
	for _, name := range declaredColumns(t) {
		g, isGenerated := r.Generations[name]
		if !isGenerated {
			continue
		}
		if c.expressions[g] == "" && !locked {
			text, err := c.printExpression(ctx, g)
			locked = sqlState(err) == lockTimeout
			if err != nil && !locked {
				return err
			}
			c.expressions[g] = text
		}
		if c.expressions[g] == "" {
			c.expressions[g] = c.storedExpressions[g]
		}
		g.Expression = c.expressions[g]
		r.Generations[name] = g
		if column, isReplicated := r.Columns[name]; isReplicated {
			column.Generated = cmp.Or(g.Expression, unknownExpression)
			r.Columns[name] = column
		} else if locked && g.Expression == "" {
			r.Locked = true
		}
	}
	return nil
}

// printExpression returns an expression as SQL, or "" if it has just been removed. It soon gives up on a lock, and leaves
// an open transaction as it was.
func (c *conn) printExpression(ctx context.Context, g generation) (string, error) {
	const op = "read the catalog"
	query := "SET LOCAL lock_timeout = '200ms'; " +
		"SELECT (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE oid = " + oidText(g.OID) + ")"
	inTransaction := c.TxStatus() != 'I'
	if inTransaction {
		query = "SAVEPOINT expression; " + query
	}
	row, err := c.values(ctx, op, query, 1)
	if inTransaction {
		err = cmp.Or(c.exec(ctx, op, "ROLLBACK TO expression; RELEASE expression"), err)
	}
	if err != nil {
		return "", err
	}
	return row[0], nil
}

// expressions returns the texts that earlier sessions have read.
func (s *state) expressions() map[generation]string {
	all := map[generation]string{}
	for _, known := range s.Tables { // order: a map is made
		for _, g := range known.Seen.Generations { // order: likewise
			text := g.Expression
			g.Expression = ""
			all[g] = text
		}
	}
	return all
}

// lockedGap is the gap of a table whose generated columns cannot be compared. Its resync waits for the lock.
func lockedGap(r *relation) gap {
	if !r.Locked {
		return gap{}
	}
	return doubtful("a generated column may have changed, and another session's lock keeps its expression from being read")
}
