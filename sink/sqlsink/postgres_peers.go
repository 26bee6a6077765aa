package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A sink cannot see the rows that the sinks of other connections have prepared. This file finds the constraints that
// this affects.

const foreignKeyViolation = "23503"

// tableIdentity returns the expression for the shape.identity of a table. A partition has that of its root.
func tableIdentity(oid string) string {
	return "current_database() || '/' || coalesce(pg_partition_root(" + oid + ")::oid, " + oid + "::oid)"
}

// preparedTables returns a WITH clause and its three parameters. The clause defines prepared (relation), which lists
// the tables in which other sinks of the pipeline have uncommitted rows. It also takes sink names from the progress
// table, because s.earlier lacks the sinks that the application has wrapped in its own types.
func preparedTables(s *Sink) (with string, args []any) {
	locks := make([]string, len(s.earlier))
	for i, other := range s.earlier {
		locks[i] = other.lockName()
	}
	return `WITH prepared AS (
	SELECT DISTINCT w.relation FROM pg_locks w JOIN pg_locks a USING (pid)
	JOIN (SELECT $2::text || sink FROM ` + s.cfg.progressName() + ` WHERE pipeline = $1 UNION SELECT unnest($3::text[])) s (name)
		ON a.objid::bigint = hashtext(s.name)::bigint & 4294967295
	WHERE a.locktype = 'advisory' AND a.granted AND w.mode = 'RowExclusiveLock' AND pid <> pg_backend_pid()
	AND w.database = (SELECT oid FROM pg_database WHERE datname = current_database()))`,
		[]any{s.cfg.Pipeline, s.cfg.lockPrefix(), locks}
}

// staleReads uses the server's counters of scans, which a rollback to a savepoint does not reset. They also count reads
// through views and functions. If the server keeps none, every call reports a read.
func (postgres) staleReads(ctx context.Context, tx Queryer, s *Sink) (n int64, err error) {
	with, args := preparedTables(s)
	err = tx.QueryRowContext(ctx, with+`
SELECT coalesce(CASE WHEN current_setting('track_counts')::boolean THEN sum(pg_stat_get_xact_numscans(relation))
	WHEN count(*) > 0 THEN extract(epoch FROM clock_timestamp())::numeric * 1e6 END, 0)::bigint
FROM (SELECT relation FROM prepared UNION SELECT indexrelid FROM pg_index JOIN prepared ON indrelid = relation) r`, args...).Scan(&n)
	return n, err
}

// keyBetweenSinks returns a configuration error if a violated foreign key involves another sink's table, and the check
// could not see that sink's rows of the same batch. The row may then be valid, and must not be refused. The check sees
// those rows only if the key is deferred and the other sink commits earlier, or if that sink has already written them
// in the same transaction.
func keyBetweenSinks(ctx context.Context, s *search, e *sqldb.PostgresError) error {
	if len(s.earlier)+len(s.later) == 0 {
		return nil
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	var child, parent string
	var deferred bool
	err := s.tx.QueryRowContext(ctx, `SELECT `+tableIdentity("conrelid")+`, `+tableIdentity("confrelid")+`, condeferred
FROM pg_constraint JOIN pg_class t ON t.oid = conrelid JOIN pg_namespace n ON n.oid = t.relnamespace
WHERE contype = 'f' AND n.nspname = $1 AND t.relname = $2 AND conname = $3`, e.SchemaName, e.TableName, e.ConstraintName).
		Scan(&child, &parent, &deferred)
	if errors.Is(err, sql.ErrNoRows) { // a trigger has raised the code
		return nil
	} else if err != nil {
		return err
	}
	far := parent
	if child != s.shape.identity {
		far = child
	}
	for i, other := range slices.Concat(s.earlier, s.later) {
		id, first := other.identity.Load(), i < len(s.earlier)
		joined := s.tx.joint != nil && other.address() == s.address()
		switch {
		case id == nil || *id != far, !joined && deferred && first, joined && !s.tx.joint.awaits(other, far == parent):
			continue
		case joined && s.tx.joint.violation != nil:
			return configError("correct the tables so that they accept the batch, or drop the constraint, and start again",
				"the batch violates a deferred constraint, and the rows for tables %s and %s cannot be checked separately: %s",
				s.cfg.Table, other.cfg.Table, s.tx.joint.violation.Error())
		}
		table := "ALTER TABLE " + sqldb.QuoteColumn(e.SchemaName) + "." + sqldb.QuoteColumn(e.TableName)
		name := sqldb.QuoteColumn(e.ConstraintName)
		deferral := table + " ALTER CONSTRAINT " + name + " DEFERRABLE INITIALLY DEFERRED"
		remedy := phrase.Of("run: %s", deferral)
		if !first && !joined {
			remedy = phrase.Of("run: %s DROP CONSTRAINT %s", table, name)
			if far == parent && other.cfg.Make == nil { // a state's table commits after all sinks
				remedy = phrase.Of("%s; or drop the batch %s, rename the sinks so that %s sorts before %s, and run: %s",
					remedy, cmdline.Abandon.By(), other.cfg.Sink, s.cfg.Sink, deferral)
			}
		}
		// The cause is not wrapped, so that callers do not mistake this error for the refusal of a row.
		conflict := configError("", "a foreign key connects table %s with table %s, and cannot see the rows that %s writes "+
			"there in the same batch: %s", s.cfg.Table, other.cfg.Table, other.cfg.Sink, postgresMessage(e))
		return phrase.Advise(conflict, remedy)
	}
	return nil
}
