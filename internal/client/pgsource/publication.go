package pgsource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A publication of ours lists exactly our tables, without their inheritance children. It publishes the changes of a
// partition as its own, not as those of the root: the stream then shows when one is truncated, and which replica
// identity each has.

// publicationName returns the name of the publication that the session reads.
func (s *session) publicationName() string { return cmp.Or(s.db.Publication, s.state.Slot) }

// toPublish returns the statements that make the named publication cover the tables, which all exist.
func (cat *catalog) toPublish(name string) (statements []string) {
	var missing []string
	for _, r := range cat.Tables {
		if cat.Publication.member(r.OID) == nil && !slices.Contains(missing, r.only()) {
			missing = append(missing, r.only())
		}
	}
	p, quoted, tables := cat.Publication, sqldb.QuoteColumn(name), strings.Join(missing, ", ")
	if p == nil && missing == nil {
		return []string{"CREATE PUBLICATION " + quoted}
	}
	if p == nil {
		return []string{"CREATE PUBLICATION " + quoted + " FOR TABLE " + tables}
	}
	if !p.Complete || slices.ContainsFunc(cat.Tables, p.reroutes) {
		statements = append(statements,
			"ALTER PUBLICATION "+quoted+" SET (publish = 'insert, update, delete, truncate', publish_via_partition_root = false)")
	}
	if missing != nil {
		statements = append(statements, "ALTER PUBLICATION "+quoted+" ADD TABLE "+tables)
	}
	return statements
}

// unpublished says why toPublish returns statements.
func (cat *catalog) unpublished(name string) error {
	if cat.Publication == nil {
		return fmt.Errorf("the database has no publication %s", name)
	}
	return fmt.Errorf("the publication %s does not publish all changes of the tables", name)
}

// publish makes the publication cover the tables, which have no faults.
func (s *session) publish(ctx context.Context, cat *catalog) error {
	for _, r := range cat.Tables {
		s.warnOnce(partitionWarnings(r))
	}
	name := s.publicationName()
	statements := strings.Join(cat.toPublish(name), "; ")
	remedy := "have an administrator run: " + statements + ";"
	switch {
	case statements == "", s.db.Publication != "" && len(cat.Tables) == 0:
	case s.db.Publication != "":
		return refusal(cat.unpublished(name), remedy)
	default:
		err := s.alterPublication(ctx, "publish the tables", statements)
		if sqlState(err) == lockTimeout {
			return s.publishLater(ctx, cat)
		}
		if sqlState(err) == insufficientPrivilege {
			return batch.NewError(batch.Permanent, batch.CodeUnauthorized, "publish the tables",
				fmt.Errorf("user %s must own the tables, and have CREATE on the database", s.control.user), remedy)
		}
		if err != nil {
			return err
		}
		s.env.Logger.Info("the tables are published", "publication", name)
	}
	if s.db.Publication == "" && cat.Publication != nil && !s.sharesPublication() {
		s.unpublishOthers(ctx, cat)
	}
	if s.db.Publication != "" && s.db.Publication != s.state.Slot && !s.state.Started { // we may have had our own
		_, err := dropPublication(ctx, s.control, s.state.Slot)
		return err
	}
	return nil
}

// alterPublication runs statements that lock tables against DDL. Autovacuum gives way only to a statement that waits, but
// the stream may be waiting too. So after a wait in vain, the attempts are brief for a while.
func (s *session) alterPublication(ctx context.Context, op, statements string) error {
	const briefFor = 30 * time.Second
	if time.Since(s.lockedOut) < briefFor {
		return s.control.exec(ctx, op, "SET LOCAL lock_timeout = '20ms'; "+statements)
	}
	err := s.control.exec(ctx, op, limitLocks+statements)
	if sqlState(err) == lockTimeout {
		s.lockedOut = time.Now()
	}
	return err
}

// publishLater is called if a table cannot be published because it is locked. If the inbox is serving, the unpublished
// tables are suspended, and their resync publishes them. The stream of the others needs only the publication itself.
func (s *session) publishLater(ctx context.Context, cat *catalog) error {
	const op = "publish the tables"
	if s.forked || !s.saved.Serving {
		missing := slices.DeleteFunc(slices.Clone(cat.Tables), func(r *relation) bool { return r.Published != "" })
		names := join(missing, func(r *relation) string { return r.Parts[0].Name })
		return batch.NewError(batch.Transient, batch.CodeTimeout, op, fmt.Errorf("%s cannot be published while another session holds a lock", names),
			"wait for its migration, index build or vacuum to end; pg_locks shows the session")
	}
	statements := (&catalog{Publication: cat.Publication}).toPublish(s.publicationName())
	if statements == nil {
		return nil
	}
	return s.alterPublication(ctx, op, strings.Join(statements, "; "))
}

// unpublishOthers removes the tables that the pipeline no longer has from our publication. A failure is only logged.
func (s *session) unpublishOthers(ctx context.Context, cat *catalog) {
	others := slices.DeleteFunc(slices.Clone(cat.Publication.Members), func(m member) bool {
		return slices.ContainsFunc(cat.Tables, func(r *relation) bool { return r.OID == m.OID })
	})
	if len(others) == 0 {
		return
	}
	statement := "ALTER PUBLICATION " + sqldb.QuoteColumn(s.state.Slot) + " DROP TABLE " +
		join(others, func(m member) string { return "ONLY " + m.Name })
	if err := s.alterPublication(ctx, "change the publication", statement); err != nil && ctx.Err() == nil {
		s.env.Logger.Warn("tables that the pipeline no longer reads are still published", "error", err, "remedy", statement)
	}
}

// dropPublication drops a publication, and reports whether there was one.
func dropPublication(ctx context.Context, c *conn, name string) (bool, error) {
	const op = "drop the publication"
	exists, err := c.row(ctx, op, "SELECT 1 FROM pg_publication WHERE pubname = "+sqldb.Literal(name))
	if err != nil || exists == nil {
		return false, err
	}
	statement := "DROP PUBLICATION " + sqldb.QuoteColumn(name)
	err = c.exec(ctx, op, limitLocks+statement)
	if sqlState(err) == insufficientPrivilege {
		return false, batch.NewError(batch.Permanent, batch.CodeUnauthorized, op,
			fmt.Errorf("user %s does not own the publication %s", c.user, name), "have an administrator run: "+statement+";")
	}
	return err == nil, err
}
