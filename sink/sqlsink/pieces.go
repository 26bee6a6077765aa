package sqlsink

import (
	"cmp"
	"context"
	"math"
	"time"
)

// Config.Timeout limits a statement, not a batch. A batch is therefore written in pieces, each of which the table can
// take well within that time. They all belong to one transaction.

const (
	// firstPieceRows is the size of a piece until the table has shown its speed. Only a timeout makes pieces smaller,
	// because a statement can be slow whatever its size, as with a trigger that refreshes a materialized view.
	firstPieceRows = 4096
	// piecesPerTimeout is the sink's timeout divided by the time that a piece should take.
	piecesPerTimeout = 5
	// pieceGrowth is the most by which a piece exceeds an earlier one. It also divides a piece that has timed out.
	pieceGrowth = 16
	// mostRelated is the most rows by which a piece is extended, to keep those of one source record together.
	mostRelated = 64
	// rowsPerTimeout is the number of rows for which a statement that cannot be divided gets the sink's timeout.
	rowsPerTimeout = 1000
)

// pieceSize is the number of rows in one statement. The zero value is ready for use.
type pieceSize struct {
	estimate int // zero before the first piece
	// ceiling is set from a timeout until the next commit. Without it, the cheap rows at the start of a batch would raise
	// the estimate in each attempt, and the expensive ones would time out again.
	ceiling int
	// doublings counts the timeouts since the last commit of statements that cannot be divided.
	doublings int
}

func (p *pieceSize) rows() int {
	return min(cmp.Or(p.estimate, firstPieceRows), cmp.Or(p.ceiling, math.MaxInt))
}

// isFull reports whether a piece with some rows must end. related says that its last row and the next one come from
// the same source record. A trigger may accept those only in one statement, like the two sides of a booking.
func (p *pieceSize) isFull(rows int, related bool) bool {
	if related {
		return rows >= p.rows()+mostRelated
	}
	return rows >= p.rows()
}

// first returns the first piece of some rows.
func (p *pieceSize) first(rows []*row) []*row {
	n := min(p.rows(), len(rows))
	for n < len(rows) && !p.isFull(n, rows[n].offset == rows[n-1].offset) {
		n++
	}
	return rows[:n]
}

// note learns from a piece that has ended with err. timeout is the limit of a statement.
func (p *pieceSize) note(rows int, took, timeout time.Duration, err error) {
	target := timeout / piecesPerTimeout
	fitting := func(d time.Duration) int {
		return int(min(float64(rows)*float64(d)/float64(max(took, 1)), float64(rows*pieceGrowth)))
	}
	switch {
	case err != nil && took >= timeout-target: // a wait for a lock ends sooner
		p.ceiling = max(rows/pieceGrowth, 1)
		p.estimate = p.ceiling
	case err != nil:
	case took > target && rows > firstPieceRows:
		p.estimate = max(fitting(target), firstPieceRows)
	default:
		regained := min(fitting(timeout/2), firstPieceRows)
		p.estimate = max(p.rows(), fitting(target), regained)
	}
}

// committed notes that the table has taken a whole batch.
func (p *pieceSize) committed() {
	p.ceiling = 0
	p.doublings = 0
}

// writePiece calls write, which applies a number of rows to the sink's table, and learns from its duration.
func (s *Sink) writePiece(ctx context.Context, tx *transaction, rows int, write func() error) (err error) {
	switch {
	case rows == 0:
		return write()
	case s.shape.selfReferring || rows > s.pieces.rows()+mostRelated:
		err = s.writeUndivided(ctx, tx, rows, write)
	default:
		began := time.Now()
		err = write()
		s.pieces.note(rows, time.Since(began), s.cfg.Timeout, err)
	}
	if err == nil && (s.shape.triggered || s.shape.linked || s.shape.interdependent) {
		tx.deferred += rows
	}
	return err
}

// writeUndivided is writePiece for rows that need each other. A timeout cannot make the statement smaller, so it
// doubles the time limit of the next attempt.
func (s *Sink) writeUndivided(ctx context.Context, tx *transaction, rows int, write func() error) error {
	limit := tx.limitFor(max(rows, rowsPerTimeout) << s.pieces.doublings)
	began := time.Now()
	err := tx.within(ctx, limit, write)
	if err != nil && time.Since(began) >= limit && limit < longestTransaction {
		s.pieces.doublings++
	}
	return err
}

// limitFor returns the time limit for a statement that cannot be divided, and that works on a number of rows.
func (t *transaction) limitFor(rows int) time.Duration {
	steps := time.Duration(max(rows/rowsPerTimeout, 1))
	if steps > longestTransaction/t.limit {
		return max(longestTransaction, t.limit)
	}
	return steps * t.limit
}

// within calls f with a longer time limit for each of its statements.
func (t *transaction) within(ctx context.Context, limit time.Duration, f func() error) error {
	usual := t.limit
	t.limit = limit
	defer func() { t.limit = usual }()
	if t.statementLimit == 0 || limit <= t.statementLimit {
		return f()
	}
	if err := t.setStatementTimeout(ctx, limit); err != nil {
		return err
	}
	if err := f(); err != nil {
		return err // the rollback that follows restores the timeout
	}
	return t.setStatementTimeout(ctx, t.statementLimit)
}

// runDeferred calls check, which checks the deferred constraints of all rows written so far in one statement.
func (t *transaction) runDeferred(ctx context.Context, check func(context.Context) error) error {
	limit := t.limitFor(t.deferred)
	return t.within(ctx, limit, func() error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return check(ctx)
	})
}
