package sqlsink

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/sink"
)

// PostgreSQL checks a foreign key at the end of each statement. If a table refers to itself, a row can need any other
// row of its batch, and no order suits rows that form a cycle. Such a table therefore gets a batch in one statement.

const (
	// undividedBytes limits that statement, well below PostgreSQL's 1 GB for a message.
	undividedBytes = 512 << 20
	// undividedRefillBytes replaces it in a refill, whose rows are not in memory otherwise.
	undividedRefillBytes = 32 << 20
	// statementCopies is about how many times its size a statement takes in memory while it is sent.
	statementCopies = 4
)

// undividedRoom returns how many bytes of an output one statement may have.
func undividedRoom(out *sink.Output) int {
	if out.Stream == nil || out.Stream.Room == 0 {
		return undividedBytes
	}
	return int(min(max(out.Stream.Room/statementCopies, chunkBytes), undividedBytes))
}

// removeAndWrite joins both statements, so that a row can be deleted while the rows that refer to it move to a new one.
// The counts make PostgreSQL delete first, which frees unique values.
func removeAndWrite(s Statements) string {
	return "WITH tridentd_gone AS (" + s.Remove + " RETURNING 1), tridentd_written AS (" + s.Write + " RETURNING 1) " +
		"SELECT (SELECT count(*) FROM tridentd_gone), (SELECT count(*) FROM tridentd_written)"
}

// applyTogether sets the rows aside that are invalid by themselves, and tries one statement for the others, which may
// refer to each other. It returns the rows that are still not written, in order.
func (s *search) applyTogether(ctx context.Context, rows []*row) ([]*row, error) {
	var found triage
	if err := found.sort(ctx, s, rows); err != nil || len(found.referring) == 0 {
		return found.invalid, err
	}
	written, err := s.writeMost(ctx, found.referring)
	left := slices.Concat(found.invalid, without(found.referring, written))
	sorting.Stable(left, func(a, b *row) int { return cmp.Compare(a.index, b.index) })
	return left, err
}

// writeMost writes rows in one statement. If that fails, it leaves out those that refer to a missing row, and then also
// the deletions, to which another row may still refer. It returns the rows that it has written.
func (s *search) writeMost(ctx context.Context, rows []*row) ([]*row, error) {
	n, refusal, err := s.try(ctx, rows, true)
	if refusal == nil || err != nil {
		return rows[:n], err
	}
	dangling, err := s.dangling(ctx, rows)
	if err != nil {
		return nil, err
	}
	anchored := without(rows, dangling)
	upserts := slices.DeleteFunc(slices.Clone(anchored), func(r *row) bool { return r.deletes })
	for _, fewer := range [][]*row{anchored, upserts} {
		if len(fewer) == len(rows) || len(fewer) == 0 {
			continue
		}
		rows = fewer
		n, refusal, err = s.try(ctx, rows, true)
		if refusal == nil || err != nil {
			return rows[:n], err
		}
	}
	return nil, nil
}

// triage has the rows that a table has not accepted in pieces.
type triage struct {
	referring []*row // their piece has only violated a foreign key, which is checked after the rows themselves
	invalid   []*row // they have failed alone for another reason
}

// sort writes the pieces of some rows that the table accepts, and adds the other rows to t.
func (t *triage) sort(ctx context.Context, s *search, rows []*row) error {
	for len(rows) > 0 {
		n, refusal, err := s.try(ctx, rows, true)
		reply, replied := errors.AsType[*sqldb.PostgresError](refusal)
		switch {
		case err != nil:
			return err
		case refusal == nil:
		case replied && reply.Code == foreignKeyViolation:
			t.referring = append(t.referring, rows[:n]...)
		case n == 1:
			t.invalid = append(t.invalid, rows[0])
		default:
			for half := range slices.Chunk(rows[:n], (n+1)/2) {
				if err := t.sort(ctx, s, half); err != nil {
					return err
				}
			}
		}
		rows = rows[n:]
	}
	return nil
}
