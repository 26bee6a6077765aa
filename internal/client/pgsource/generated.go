package pgsource

import (
	"context"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// The pipeline computes a generated column from the expression in its file. This file checks that the database has the
// same expression.

// generation identifies the expression of a generated column.
type generation struct {
	OID   uint32 `json:"oid"` // in pg_attrdef, which gets a new row for each change
	Type  string `json:"type"`
	Names string `json:"names"` // of all columns of the table, which the text of the expression depends on
}

// expressionOf returns an expression as SQL, or "" if it has just been removed. It asks the server only once, because that
// waits for a lock on the table.
func (c *conn) expressionOf(ctx context.Context, g generation) (string, error) {
	if text, known := c.expressions[g]; known {
		return text, nil
	}
	query := "SELECT (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE oid = " + oidText(g.OID) + ")"
	row, err := c.values(ctx, "read the catalog", query, 1)
	if err != nil {
		return "", err
	}
	if c.expressions == nil {
		c.expressions = map[generation]string{}
	}
	c.expressions[g] = row[0]
	return row[0], nil
}

// compareGenerated notes the generated columns that the pipeline computes differently. Those that can be lost go to
// r.Unusable, and the others to r.Miscomputed.
func (r *relation) compareGenerated(ctx context.Context, c *conn, t receiver.Table) error {
	r.Miscomputed = map[string]string{}
	for _, declared := range t.Generated {
		cause := "the database's table has no generated column of this name"
		if g, exists := r.Generations[declared.Name]; exists {
			expression, err := c.expressionOf(ctx, g)
			if err != nil {
				return err
			}
			if expression == "" || declared.Matches(expression, g.Type) { // the next check sees what has replaced it
				continue
			}
			cause = "it is " + g.Type + " GENERATED ALWAYS AS (" + expression + ") STORED in the database"
		}
		if t.Follows && declared.Unread {
			r.Unusable[declared.Name] = cause
		} else {
			r.Miscomputed[declared.Name] = cause
		}
	}
	return nil
}

func (c *tableCheck) checkGenerated() {
	for _, g := range c.table.Generated {
		if cause := c.relation.Miscomputed[g.Name]; cause != "" {
			c.refuse("declare the column exactly as the database has it, or remove it",
				"the generated column %s of %s differs from its declaration: %s", g.Name, c.table.Name, cause)
		}
	}
}
