package pgsource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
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
	quoted := sqldb.QuoteColumn(name)
	if cat.Publication == nil {
		return CreatePublication(quoted, missing)
	}
	if cat.needsOtherOptions() {
		statements = append(statements,
			"ALTER PUBLICATION "+quoted+" SET (publish = 'insert, update, delete, truncate', publish_via_partition_root = false)")
	}
	return append(statements, addTables(quoted, missing)...)
}

// CreatePublication returns the statements that create a publication, one for each table. The names are SQL.
func CreatePublication(name string, tables []string) []string {
	create := "CREATE PUBLICATION " + name
	if len(tables) == 0 {
		return []string{create}
	}
	return append([]string{create + " FOR TABLE " + tables[0]}, addTables(name, tables[1:])...)
}

func addTables(publication string, tables []string) (statements []string) {
	for _, table := range tables {
		statements = append(statements, "ALTER PUBLICATION "+publication+" ADD TABLE "+table)
	}
	return statements
}

// Script joins statements for an administrator. Each has its own transaction, as in publishEach, even if a client sends
// them all in one message.
func Script(statements []string) string {
	if len(statements) == 1 {
		return statements[0] + ";"
	}
	return "BEGIN; " + strings.Join(statements, "; COMMIT; BEGIN; ") + "; COMMIT;"
}

// needsOtherOptions reports whether the options of the publication, which exists, do not suit the tables.
func (cat *catalog) needsOtherOptions() bool {
	return !cat.Publication.Complete || slices.ContainsFunc(cat.Tables, cat.Publication.reroutes)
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
	if err := s.warnOfPartitions(ctx, cat); err != nil {
		return err
	}
	name := s.publicationName()
	statements := cat.toPublish(name)
	remedy := "have an administrator run: " + Script(statements)
	switch {
	case statements == nil, s.db.Publication != "" && len(cat.Tables) == 0:
	case s.db.Publication != "":
		return refusal(cat.unpublished(name), remedy)
	default:
		rest, err := s.publishEach(ctx, cat)
		if sqlState(err) == lockTimeout {
			return s.publishLater(ctx, rest)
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
	s.unpublishOthers(ctx, cat)
	if s.db.Publication != "" && s.db.Publication != s.state.Slot && !s.state.Started { // we may have had our own
		_, err := dropPublication(ctx, s.control, s.state.Slot)
		return err
	}
	return nil
}

// publishEach publishes each table in a transaction of its own. One that kept a table locked while it waits for the next
// could deadlock with a migration, and the server might abort the migration. After a failure, rest has the publication as
// it is then, and the tables that it still lacks. The first of them has caused the failure.
func (s *session) publishEach(ctx context.Context, cat *catalog) (rest *catalog, _ error) {
	const op = "publish the tables"
	name := s.publicationName()
	rest = &catalog{Publication: cat.Publication}
	var published []*relation
	for _, r := range cat.Tables {
		isSame := func(other *relation) bool { return other.OID == r.OID }
		switch {
		case cat.Publication.member(r.OID) != nil:
			published = append(published, r)
		case slices.ContainsFunc(rest.Tables, isSame): // two sources can read one table
		case r.Owned:
			rest.Tables = append(rest.Tables, r)
		default: // first, so that the server refuses it before anything has changed
			rest.Tables = slices.Insert(rest.Tables, 0, r)
		}
	}
	for {
		next := rest.Tables[:min(1, len(rest.Tables))]
		step := catalog{Publication: rest.Publication, Tables: slices.Concat(published, next)}
		statements := step.toPublish(name)
		if statements == nil {
			return rest, nil
		}
		if err := s.alterPublication(ctx, op, strings.Join(statements, "; ")); err != nil {
			return rest, err
		}
		viaRoot := rest.Publication != nil && rest.Publication.ViaRoot && !step.needsOtherOptions()
		rest.Publication = &publication{Complete: true, ViaRoot: viaRoot}
		rest.Tables = rest.Tables[len(next):]
		published = nil
	}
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

// publishLater takes what publishEach has left because of a lock. If the inbox is serving, the unpublished
// tables are suspended, and their resync publishes them. The stream of the others needs only the publication itself.
func (s *session) publishLater(ctx context.Context, cat *catalog) error {
	const op = "publish the tables"
	if s.forked || !s.saved.Serving {
		locked := "the tables"
		if len(cat.Tables) > 0 {
			locked = cat.Tables[0].Parts[0].Name
		}
		return batch.NewError(batch.Transient, batch.CodeTimeout, op, fmt.Errorf("%s cannot be published while another session holds a lock", locked),
			"wait for its migration, index build or vacuum to end; pg_locks shows the session")
	}
	statements := (&catalog{Publication: cat.Publication}).toPublish(s.publicationName())
	if statements == nil {
		return nil
	}
	return s.alterPublication(ctx, op, strings.Join(statements, "; "))
}

// unpublishOthers removes all tables but those of the catalog from our own publication. A failure is only logged.
// Each check tries again, unless the publication belongs to another user.
func (s *session) unpublishOthers(ctx context.Context, cat *catalog) {
	if s.db.Publication != "" || cat.Publication == nil || s.sharesPublication() {
		return
	}
	s.publishesOthers = false
	others := slices.DeleteFunc(slices.Clone(cat.Publication.Members), func(m member) bool {
		return slices.ContainsFunc(cat.Tables, func(r *relation) bool { return r != nil && r.OID == m.OID })
	})
	for _, m := range others { // one at a time, as in publishEach
		statement := "ALTER PUBLICATION " + sqldb.QuoteColumn(s.state.Slot) + " DROP TABLE ONLY " + m.Name
		if err := s.alterPublication(ctx, "change the publication", statement); err != nil && ctx.Err() == nil {
			s.publishesOthers = s.publishesOthers || sqlState(err) != insufficientPrivilege
			s.warnOnce([]warning{{
				text:   fmt.Sprintf("%s, which the pipeline no longer reads, is still published: %v", m.Name, err),
				remedy: phrase.Plain("if this persists, run " + statement),
			}})
		}
	}
}

// retryUnpublishing repeats unpublishOthers if that has failed. The migration that drops the last view of a table often
// holds a lock on that table too.
func (s *session) retryUnpublishing(ctx context.Context) error {
	if !s.publishesOthers {
		return nil
	}
	cat, err := readCatalog(ctx, s.control, s.publicationName(), s.tables)
	if err != nil {
		return err
	}
	s.unpublishOthers(ctx, s.withoutFaulty(cat))
	return nil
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
