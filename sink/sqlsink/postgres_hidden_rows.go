package sqlsink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// To a DELETE, a row that a policy hides looks like an absent one. But an insert of its key conflicts with it. So if a
// deletion finds no row, the sink tries such an insert and rolls it back.

const beforeTrial = "tridentd_trial"

// checkVisible fails if the policies may hide the row of a deletion. It takes the parameters of Statements.Remove.
func (s *Sink) checkVisible(ctx context.Context, tx *transaction, args ...any) error {
	if tx.reinserts { // the write fails for a hidden row
		return nil
	}
	limited, cancel := s.limit(ctx)
	defer cancel()
	found, err := readPolicies(limited, tx, s.cfg.Table)
	if err != nil || !found.active || found.selects == allRows {
		return err
	}
	keys, sample, err := s.unseenKeys(limited, tx, args...)
	if err != nil {
		return err
	}
	for _, key := range keys {
		absent, err := s.provesAbsent(ctx, tx, string(key), sample)
		if err != nil {
			return err
		}
		if !absent {
			cause := fmt.Sprintf("the row %s of table %s must be deleted, but row-level security may hide it from user %s",
				key, s.cfg.Table, found.user)
			return s.policyError(found, cause, remedyShowAll)
		}
	}
	return nil
}

// unseenKeys returns the keys of the deletions that find no row, and a sample of a row that the table is likely to
// accept. All are JSON objects.
func (s *Sink) unseenKeys(ctx context.Context, tx *transaction, args ...any) (keys []json.RawMessage, sample string, _ error) {
	query := fmt.Sprintf(`SELECT coalesce(jsonb_agg(k.*), '[]')::text, CASE WHEN count(*) = 0 THEN '{}' ELSE coalesce(
	(SELECT to_jsonb(s.*) FROM (SELECT %[1]s FROM %[2]s LIMIT 1) s),
	(SELECT to_jsonb(s.*) FROM (SELECT %[1]s FROM %[3]s WHERE %[4]s IS NOT TRUE LIMIT 1) s), '{}')::text END
FROM (SELECT %[5]s FROM %[6]s AND NOT EXISTS (SELECT FROM %[2]s t WHERE %[7]s)) k`,
		list(s.cfg.Columns, sqldb.QuoteColumn), sqldb.Quote(s.cfg.Table), "(SELECT * FROM "+s.recordsAsRows()+") r",
		sqldb.QuoteColumn(Deleted), list(s.cfg.Key, sqldb.QuoteColumn), s.deletions(), same(&s.cfg, s.shape.columns))
	var array []byte
	if err := tx.QueryRowContext(ctx, query, args...).Scan(&array, &sample); err != nil {
		return nil, "", err
	}
	err := json.Unmarshal(array, &keys)
	return keys, sample, err
}

// lateViolations are those of unique, foreign and exclusion constraints, which PostgreSQL checks only if the key is free.
var lateViolations = []string{uniqueViolation, "23503", "23P01"}

// isInterruption reports whether an SQLSTATE says nothing about the row: a deadlock, a lack of resources, a timeout or a
// failure of the server.
func isInterruption(code string) bool {
	matches := func(prefix string) bool { return strings.HasPrefix(code, prefix) }
	return slices.ContainsFunc([]string{"40", "53", "55P03", "57", "58"}, matches)
}

// provesAbsent reports whether a trial insert shows that no row has a key. The other columns are those of the sample.
func (s *Sink) provesAbsent(ctx context.Context, tx *transaction, key, sample string) (absent bool, _ error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	if err := tx.exec(ctx, "SAVEPOINT "+beforeTrial); err != nil {
		return false, err
	}
	query := fmt.Sprintf(`WITH inserted AS (INSERT INTO %[1]s (%[2]s) OVERRIDING SYSTEM VALUE
	SELECT %[2]s FROM jsonb_populate_record(NULL::%[1]s, $1::text::jsonb || $2::text::jsonb)
	ON CONFLICT (%[3]s) DO NOTHING RETURNING 1)
SELECT EXISTS (SELECT FROM inserted)`,
		sqldb.Quote(s.cfg.Table), list(s.cfg.Columns, sqldb.QuoteColumn), list(s.cfg.Key, sqldb.QuoteColumn))
	err := tx.QueryRowContext(ctx, query, sample, key).Scan(&absent)
	if refusal, ok := errors.AsType[*sqldb.PostgresError](err); ok && !isInterruption(refusal.Code) {
		inTrigger := refusal.Where != ""
		absent = !inTrigger && slices.Contains(lateViolations, refusal.Code)
	} else if err != nil {
		return false, err
	}
	if err := tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+beforeTrial); err != nil {
		return false, err
	}
	return absent, tx.exec(ctx, "RELEASE SAVEPOINT "+beforeTrial)
}
