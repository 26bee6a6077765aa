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
	// deferredRows is the number of rows whose deferred triggers get the time of one statement.
	deferredRows = 1000
)

// pieceSize is the number of rows in one statement. The zero value is ready for use.
type pieceSize struct {
	estimate int // zero before the first piece
	// ceiling is set from a timeout until the next commit. Without it, the cheap rows at the start of a batch would raise
	// the estimate in each attempt, and the expensive ones would time out again.
	ceiling int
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
func (p *pieceSize) committed() { p.ceiling = 0 }

// writePiece calls write, which applies a number of rows to the sink's table, and learns from its duration.
func (s *Sink) writePiece(tx *transaction, rows int, write func() error) error {
	began := time.Now()
	err := write()
	if rows > 0 {
		s.pieces.note(rows, time.Since(began), s.cfg.Timeout, err)
	}
	if err == nil && s.shape.triggered {
		tx.deferred += rows
	}
	return err
}

// deferredLimit returns the time limit for running the deferred triggers of the rows written so far. One statement runs
// them all, and cannot be divided.
func (t *transaction) deferredLimit() time.Duration {
	steps := time.Duration(max(t.deferred/deferredRows, 1))
	if steps > longestTransaction/t.limit {
		return max(longestTransaction, t.limit)
	}
	return steps * t.limit
}

// runDeferred calls check, which runs the deferred triggers, within deferredLimit.
func (t *transaction) runDeferred(ctx context.Context, check func(context.Context) error) error {
	limit := t.deferredLimit()
	if t.statementLimit == 0 || limit <= t.statementLimit {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return check(ctx)
	}
	if err := t.setStatementTimeout(ctx, limit); err != nil {
		return err
	}
	checking, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := check(checking); err != nil {
		return err // the rollback that follows restores the timeout
	}
	return t.setStatementTimeout(ctx, t.statementLimit)
}
