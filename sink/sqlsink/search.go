package sqlsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/sink"
)

// search is the slow path of a write. It finds the records that the table refuses by writing ever smaller pieces of the
// batch under savepoints, and keeps the pieces that succeed.
type search struct {
	*Sink
	tx    *transaction
	most  int   // how many refusals end the search
	cause error // why the fast path has failed

	refused []sink.Refusal
	chunk   chunk
	blamed  int                 // the column of the last value that could not be converted
	named   map[string][]string // the columns of constraints, by name
	ofRows  map[[4]string]bool  // the violations that faultOfTable has blamed on rows
	drawing map[string]bool     // the results of callsNextval
}

// beforePiece is the savepoint after the last piece that succeeded.
const beforePiece = "tridentd_piece"

// row is a record during a search.
type row struct {
	index   int   // in Output.All
	offset  int64 // rows with equal offsets come from one source record
	object  []byte
	key     string // a JSON object; equal keys name the same row; empty if the sink has no key
	deletes bool
	hides   *row  // the previous record with this key, which is written only if this one is refused
	err     error // why the last attempt to write this row alone failed
	out     bool  // it is refused, or there is nothing to do for it

	// These are set if the sink tracks spellings.
	spelling string // the key as the record has it
	regular  bool   // see Sink.isRegular
	alike    bool   // the table has a row with this key, spelled the same in all columns that fold
	resumed  bool   // the record comes from keysTable; index is that of the deletion that freed its key
}

func (s *search) run(ctx context.Context, out *sink.Output) ([]sink.Refusal, error) {
	if err := s.send(ctx, s.tx, &chunk{}, 0); s.refuses(err) {
		return nil, configError("fix or remove the table's statement-level trigger",
			"table %s refuses a statement without rows: %w", s.cfg.Table, err)
	} else if err != nil {
		return nil, err
	}
	rows, err := s.encode(out)
	if err != nil {
		return nil, err
	}
	err = s.fromStart(ctx, func() error { return s.parse(ctx, rows) })
	if err == nil && !s.full() {
		err = s.unifyKeys(ctx, rows)
	}
	var keys []*sharedKey
	if err == nil && !s.full() && s.tracksSpellings() {
		rows, keys, err = s.separateSpellings(ctx, rows)
	}
	if err == nil {
		err = s.fromStart(ctx, func() error { return s.apply(ctx, rows) })
	}
	if err == nil && !s.full() {
		err = s.checkDeferred(ctx, s.tx)
		if s.refuses(err) { // apply the rest again, with each statement checking the deferred constraints
			err = s.fromStart(ctx, func() error {
				if err := s.checkDeferred(ctx, s.tx); err != nil {
					return err
				}
				if err := s.keep(ctx); err != nil {
					return err
				}
				return s.apply(ctx, rows)
			})
		}
	}
	if err == nil && !s.full() {
		err = s.saveSpellings(ctx, keys)
	}
	sorting.Sort(s.refused, func(a, b sink.Refusal) int { return cmp.Compare(a.Index, b.Index) })
	// A deletion and the waiting row that it resumes share an index, which must be reported only once.
	return slices.CompactFunc(s.refused, func(a, b sink.Refusal) bool { return a.Index == b.Index }), err
}

func (s *search) full() bool { return len(s.refused) >= s.most }

// fromStart undoes all that the search has written and runs one of its phases.
func (s *search) fromStart(ctx context.Context, phase func() error) error {
	if err := s.tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+beforeWrite); err != nil {
		return err
	}
	if err := s.tx.exec(ctx, "SAVEPOINT "+beforePiece); err != nil {
		return err
	}
	return phase()
}

// keep moves the savepoint beforePiece past what has been written.
func (s *search) keep(ctx context.Context) error {
	if err := s.tx.exec(ctx, "RELEASE SAVEPOINT "+beforePiece); err != nil {
		return err
	}
	return s.tx.exec(ctx, "SAVEPOINT "+beforePiece)
}

// encode converts the records to rows. It refuses those that fail the client-side checks in Sink.object.
func (s *search) encode(out *sink.Output) (rows []*row, _ error) {
	var size int64
	for index, r := range s.inOrder(s.tx, out) {
		if s.full() {
			break
		}
		size += searchCopies * int64(r.Size())
		if out.Stream != nil && out.Stream.Room > 0 && size > out.Stream.Room {
			return nil, s.tooLarge(out)
		}
		next := &row{index: index, offset: r.Offset, deletes: r.Value == nil}
		if _, err := s.object(r); err != nil {
			if !s.deletesNothing(next) {
				s.refuse(next, err.Error())
			}
			continue
		}
		next.object = s.appendFound(nil, func(int) bool { return true })
		if len(s.shape.key) > 0 {
			next.key = string(s.foundKey())
		}
		if s.tracksSpellings() {
			next.spelling, next.regular = spellingOf(next.key), s.isRegular()
		}
		rows = append(rows, next)
	}
	return rows, out.Err()
}

// searchCopies is about how many times its own size a record takes during a search.
const searchCopies = 2

// tooLarge is the error for a stream whose records do not fit in memory together.
func (s *search) tooLarge(out *sink.Output) error {
	cause, remedy := "a record is invalid, or the table has been altered", "change the table so that it accepts all records"
	switch {
	case len(s.refused) > 0:
		cause = s.refused[0].Cause
	case !errors.Is(s.cause, errSearch):
		cause = s.cause.Error()
	case s.tracksSpellings():
		cause, remedy = "the table may take several of their keys for equal", "lower batch.max_records"
	}
	return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "write",
		fmt.Errorf("the %d records for table %s must be checked individually, and do not fit in memory together: %s",
			out.Count, s.cfg.Table, cause),
		"raise memory_limit, or "+remedy)
}

// deletesNothing reports whether a record with an invalid key can be ignored. A state's table cannot have such a row, and
// its refusal was reported when the state first wrote it.
func (s *search) deletesNothing(r *row) bool { return r.deletes && s.cfg.Make != nil }

func (s *search) refuse(r *row, cause string) {
	if r.resumed {
		cause = "the row " + r.spelling + ", which would take the place of the deleted one, is refused: " + cause
	}
	r.out = true
	s.refused = append(s.refused, sink.Refusal{Index: r.index, Cause: cause})
}

// parse refuses the rows with a value that the database cannot convert to its column's type. Such a value fails a
// statement even if a later record replaces its row.
func (s *search) parse(ctx context.Context, rows []*row) error {
	return s.sift(ctx, rows, false, func(r *row) error {
		r.out = s.deletesNothing(r)
		if r.out {
			return nil
		}
		return s.refuseFailed(ctx, r)
	})
}

// apply writes the last record of each key. If that is refused, the one before it takes its place.
func (s *search) apply(ctx context.Context, all []*row) (err error) {
	// Rows that refer to later ones would each fail in order, and without replaced rows the order frees no value.
	replaces := func(r *row) bool { return r.hides != nil }
	needsNoOrder := s.shape.selfReferring && !slices.ContainsFunc(lastOfKeys(all), replaces)
	if s.shape.competing && !needsNoOrder {
		if all, err = s.applyInOrder(ctx, all); err != nil {
			return err
		}
	}
	for rows := lastOfKeys(all); len(rows) > 0 && !s.full(); {
		if err := s.applyDistinct(ctx, rows); err != nil {
			return err
		}
		var hidden []*row
		for _, r := range rows {
			if r.out && r.hides != nil {
				hidden = append(hidden, r.hides)
			}
		}
		rows = hidden
	}
	return nil
}

// applyInOrder writes the rows in order, also those that a later one replaces, since they can free a unique value. It
// returns the rows that fail and that no written row replaces.
func (s *search) applyInOrder(ctx context.Context, all []*row) ([]*row, error) {
	rows := slices.DeleteFunc(slices.Clone(all), func(r *row) bool { return r.out })
	failed := map[*row]bool{}
	err := s.sift(ctx, rows, true, func(r *row) error {
		failed[r] = true
		return nil
	})
	replaced := map[string]bool{} // the keys of the later rows that were written
	for _, r := range slices.Backward(rows) {
		if !failed[r] {
			replaced[r.key] = true
		} else if replaced[r.key] {
			delete(failed, r)
		}
	}
	return slices.DeleteFunc(rows, func(r *row) bool { return !failed[r] }), err
}

// lastOfKeys returns the remaining rows that no later one replaces, in order, and links each to the one that it replaces.
func lastOfKeys(all []*row) []*row {
	rows := slices.DeleteFunc(slices.Clone(all), func(r *row) bool { return r.out })
	last := map[string]*row{}
	for _, r := range rows {
		if r.key != "" {
			r.hides, last[r.key] = last[r.key], r
		}
	}
	return slices.DeleteFunc(rows, func(r *row) bool { return r.key != "" && last[r.key] != r })
}

// applyDistinct writes rows with different keys. Where one row can satisfy the constraint of another, a row is refused
// only after all that can be written has been.
func (s *search) applyDistinct(ctx context.Context, rows []*row) error {
	if !s.shape.interdependent && !s.shape.competing {
		return s.sift(ctx, rows, true, func(r *row) error { return s.refuseFailed(ctx, r) })
	}
	if s.shape.selfReferring {
		left, err := s.applyTogether(ctx, rows)
		if err != nil || len(left) == 0 {
			return err
		}
		rows = left
	}
	for {
		var failed []*row
		err := s.sift(ctx, rows, true, func(r *row) error {
			failed = append(failed, r)
			return nil
		})
		if err != nil {
			return err
		}
		if len(failed) == len(rows) {
			break
		}
		slices.Reverse(failed) // a chain of forward references resolves in one pass
		rows = failed
	}
	rows, err := s.exchange(ctx, rows)
	if err != nil {
		return err
	}
	for _, r := range rows {
		if err := s.refuseFailed(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// sift sends rows in pieces and calls failed for each row that fails alone. It halves a piece that fails and doubles the
// size after one that succeeds, so k failures among n rows cost about 2k·log(n/k) statements. Unless write is set, the
// database only parses the rows.
func (s *search) sift(ctx context.Context, rows []*row, write bool, failed func(*row) error) error {
	size := len(rows)
	suspect := 0 // a failure is known to be among this many of the next rows
	for len(rows) > 0 && !s.full() {
		piece := rows[:min(size, len(rows))]
		if write && !s.shape.selfReferring {
			piece = s.pieces.first(piece)
		}
		n, refusal, err := s.try(ctx, piece, write)
		if refusal != nil && n == 1 && write && s.shape.interdependent && err == nil {
			n, refusal, err = s.tryWithNeighbors(ctx, rows, refusal)
		}
		switch {
		case err != nil:
			return err
		case refusal == nil:
			rows = rows[n:]
			suspect = suspect - n
			size = 2 * n
		case n > 1:
			suspect = n
		default:
			rows[0].err = refusal
			if err := failed(rows[0]); err != nil {
				return err
			}
			rows = rows[1:]
			suspect = 0
			size = 1
		}
		if suspect > 0 {
			size = max(suspect/2, 1)
		}
	}
	return nil
}

// neighbors is the size of the largest group of consecutive rows that tryWithNeighbors tries, unless they come from one
// source record.
const neighbors = 8

// tryWithNeighbors looks for a group that starts with the first row and is valid only as a whole, such as the two sides
// of a booking. It also tries all rows of the same source record. If no group succeeds, it returns the argument alone,
// which is the error of the first row on its own.
func (s *search) tryWithNeighbors(ctx context.Context, rows []*row, alone error) (n int, refusal, err error) {
	for size := 2; size <= len(rows); size++ {
		if size > neighbors {
			if rows[size-1].offset != rows[0].offset {
				break
			}
			if size < len(rows) && rows[size].offset == rows[0].offset {
				continue
			}
		}
		if n, refusal, err = s.try(ctx, rows[:size], true); refusal == nil || err != nil {
			return n, refusal, err
		}
	}
	return 1, alone, nil
}

// try sends the first n rows, as many as fit into a statement. It undoes the statement if the database refuses it.
func (s *search) try(ctx context.Context, rows []*row, write bool) (n int, refusal, err error) {
	s.chunk.reset()
	undivided := write && s.shape.selfReferring
	for ; n < len(rows); n++ {
		hasRoom := s.chunk.hasRoom(rows[n].object) || undivided && len(s.chunk.array) < undividedBytes
		if !hasRoom {
			break
		}
		s.chunk.add(rows[n].object, rows[n].deletes)
	}
	applied := 0
	if write {
		applied = n
	}
	switch err := s.send(ctx, s.tx, &s.chunk, applied); {
	case s.refuses(err):
		return n, err, s.undo(ctx, s.tx, beforePiece, err)
	case err == nil && write:
		return n, nil, s.keep(ctx)
	default:
		return n, nil, err
	}
}

// selectRows runs a query that takes a JSON array of records and returns indexes into it.
func (s *search) selectRows(ctx context.Context, query string, rows []*row) (selected []*row, _ error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	indexes, err := sqldb.Texts(s.tx.QueryContext(ctx, query, chunkOf(rows).text()))
	if err != nil {
		return nil, err
	}
	for _, text := range indexes {
		i, err := strconv.Atoi(text)
		if err != nil {
			return nil, err
		}
		selected = append(selected, rows[i])
	}
	return selected, nil
}

// refuseFailed refuses a row that has failed alone, with a cause that names the column if the database can tell.
func (s *search) refuseFailed(ctx context.Context, r *row) error {
	d, ok := s.dialect.(explaining)
	if !ok {
		s.refuse(r, r.err.Error())
		return nil
	}
	columns, message, err := d.explain(ctx, s, r)
	if err != nil {
		return err
	}
	switch {
	case len(columns) == 1:
		message = "column " + columns[0] + ": " + message
	case len(columns) > 1:
		message = "columns " + strings.Join(columns, ", ") + ": " + message
	}
	s.refuse(r, message)
	return nil
}
