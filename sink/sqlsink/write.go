package sqlsink

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// chunkBytes limits the size of one statement's parameter.
const chunkBytes = 4 << 20

// beforeWrite is the savepoint that write sets before its first row.
const beforeWrite = "tridentd"

// errSearch says that write must take the slow path, although the database has refused nothing.
var errSearch = errors.New("the rows need to be checked individually")

// errKeyAltered is transient, because the next claim starts from the table's new definition.
var errKeyAltered = errors.New("the key's columns have been altered")

// write writes the records that the table accepts and returns the others. Once it has found limit of those, it may stop
// with only a part written. It leaves the savepoint beforeWrite in place.
func (s *Sink) write(ctx context.Context, tx *transaction, out *sink.Output, limit int) ([]sink.Refusal, error) {
	if s.cfg.Divided && len(out.Parts) == 0 && out.Stream == nil { // the master only sets the progress
		return nil, nil
	}
	if err := s.loadForms(ctx, tx, out); err != nil {
		return nil, err
	}
	if err := tx.exec(ctx, "SAVEPOINT "+beforeWrite); err != nil {
		return nil, err
	}
	before, err := s.staleReads(ctx, tx)
	if err != nil {
		return nil, err
	}
	refused, err := s.attempt(ctx, tx, out, limit)
	if err != nil {
		return nil, err
	}
	after, err := s.staleReads(ctx, tx)
	if err != nil {
		return nil, err
	}
	if d, ok := s.dialect.(cataloged); ok && after > before {
		// The deferred triggers have read a table without seeing another sink's prepared rows. Write the batch again,
		// and leave those triggers to the commit.
		s.readsOthers = true
		if err := tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+beforeWrite); err != nil {
			return nil, err
		}
		if err := d.deferAgain(ctx, tx, &s.cfg); err != nil {
			return nil, err
		}
		if refused, err = s.attempt(ctx, tx, out, limit); err != nil {
			return nil, err
		}
	}
	return refused, s.protectRows(ctx, tx, out, refused)
}

// staleReads calls cataloged.staleReads if it is still unknown whether the table's deferred triggers read another
// sink's table. Otherwise it returns 0.
func (s *Sink) staleReads(ctx context.Context, tx *transaction) (int64, error) {
	d, ok := s.dialect.(cataloged)
	if !ok || !s.shape.triggered || s.readsOthers || tx.postponesChecks {
		return 0, nil
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	return d.staleReads(ctx, tx, s)
}

// attempt takes the fast path, and searches for the refused records if that fails. It starts at the savepoint beforeWrite.
func (s *Sink) attempt(ctx context.Context, tx *transaction, out *sink.Output, limit int) ([]sink.Refusal, error) {
	err := s.writeAll(ctx, tx, out)
	if !errors.Is(err, errSearch) && !s.refuses(err) || out.Err() != nil {
		return nil, err
	}
	if err := s.undo(ctx, tx, beforeWrite, err); err != nil {
		return nil, err
	}
	// The table may have been altered, and no row must be refused for a column's former type.
	cause := err
	now, err := s.loadShape(ctx, tx)
	if err != nil {
		return nil, err
	}
	if s.describeKey(&now) != s.describeKey(&s.shape) {
		return nil, errKeyAltered
	}
	if len(s.shape.labels) > 0 && !now.labels.equal(s.shape.labels) {
		return nil, errLabelsAltered
	}
	s.shape = now
	return (&search{Sink: s, tx: tx, most: limit, cause: cause}).run(ctx, out)
}

// writeAll is the fast path. It sends many records with each statement and gives up at the first problem.
func (s *Sink) writeAll(ctx context.Context, tx *transaction, out *sink.Output) error {
	var p packer = &objects{statements: s.shape.statements}
	if s.shape.arrays != (Statements{}) {
		p = newArrays(s)
	}
	var packed, size int
	var lastOffset int64
	flush := func() error {
		statements, args, deletes := p.take()
		rows := packed
		packed = 0
		size = 0
		return s.writePiece(ctx, tx, rows, func() error { return s.applyChunk(ctx, tx, statements, deletes, args...) })
	}
	empty, compare := true, s.comparesAllSpellings()
	for _, r := range s.inOrder(tx, out) {
		object, err := s.object(r)
		if err != nil || compare || !s.isRegular() { // only the search compares spellings
			return errSearch
		}
		full := s.pieces.isFull(packed, r.Offset == lastOffset) || !p.hasRoom(object)
		if s.shape.selfReferring {
			full = size >= undividedRoom(out)
		}
		if full {
			if err := flush(); err != nil {
				return err
			}
		}
		if err := p.pack(object, r.Value == nil); err != nil {
			return err
		}
		packed++
		size += len(object)
		lastOffset = r.Offset
		empty = false
	}
	if empty || out.Err() != nil {
		return out.Err()
	}
	if err := flush(); err != nil {
		return err
	}
	if d, ok := s.dialect.(cataloged); ok {
		ctx, cancel := s.limit(ctx)
		defer cancel()
		now, err := d.layout(ctx, tx, &s.cfg)
		if err != nil {
			return err
		}
		if now != s.shape.layout {
			return errSearch
		}
	}
	return s.checkDeferred(ctx, tx)
}

// checkDeferred checks deferred constraints now, so that they cannot fail the commit after another sink has published
// the batch. Later statements of the transaction check them at once.
func (s *Sink) checkDeferred(ctx context.Context, tx *transaction) error {
	d, ok := s.dialect.(cataloged)
	if !ok || tx.postponesChecks {
		return nil
	}
	return tx.runDeferred(ctx, func(ctx context.Context) (err error) {
		tx.unchecked, err = d.checkDeferred(ctx, tx, s)
		return err
	})
}

// packer collects the records of one statement of the fast path.
type packer interface {
	hasRoom(object []byte) bool
	// pack adds the record that Sink.object has just returned.
	pack(object []byte, deletes bool) error
	// take returns the statements and their parameters for at least one record, and empties the packer.
	take() (_ Statements, args []any, deletes bool)
}

// objects packs records for Dialect.Statements.
type objects struct {
	chunk
	statements Statements
}

func (o *objects) pack(object []byte, deletes bool) error {
	o.add(object, deletes)
	return nil
}

func (o *objects) take() (_ Statements, args []any, deletes bool) {
	defer o.reset()
	return o.statements, []any{o.text(), o.rows}, o.deletes
}

// chunk is a JSON array of records under construction.
type chunk struct {
	array   []byte // without brackets
	rows    int
	deletes bool
}

func (c *chunk) hasRoom(object []byte) bool {
	return c.rows == 0 || len(c.array)+len(object) <= chunkBytes
}

func (c *chunk) add(object []byte, deletes bool) {
	if c.rows > 0 {
		c.array = append(c.array, ',')
	}
	c.array = append(c.array, object...)
	c.rows++
	c.deletes = c.deletes || deletes
}

func (c *chunk) reset() { *c = chunk{array: c.array[:0]} }

func (c *chunk) text() string { return "[" + string(c.array) + "]" }

// send has the database parse all records of a chunk and apply the first n.
func (s *Sink) send(ctx context.Context, tx *transaction, c *chunk, n int) error {
	write := func() error { return s.applyChunk(ctx, tx, s.shape.statements, c.deletes, c.text(), n) }
	return s.writePiece(ctx, tx, n, write)
}

// applyChunk is transaction.apply for the sink's own table.
func (s *Sink) applyChunk(ctx context.Context, tx *transaction, statements Statements, deletes bool, args ...any) error {
	if deletes && s.shape.selfReferring && !s.shape.hasRules && !s.shape.layout.secured {
		return tx.exec(ctx, removeAndWrite(statements), args...)
	}
	if !deletes || !s.shape.layout.secured {
		return tx.apply(ctx, statements, deletes, args...)
	}
	if err := s.checkVisible(ctx, tx, args...); err != nil {
		return err
	}
	if err := tx.apply(ctx, statements, deletes, args...); err != nil {
		return err
	}
	return s.checkDeletedRecords(ctx, tx, args...)
}

// apply runs the statements for one chunk of records.
func (t *transaction) apply(ctx context.Context, s Statements, deletes bool, args ...any) error {
	if deletes {
		if err := t.exec(ctx, s.Remove, args...); err != nil {
			return err
		}
	}
	return t.exec(ctx, s.Write, args...)
}

// refuses reports whether an error can be caused by the content of a row.
func (s *Sink) refuses(err error) bool {
	if err == nil {
		return false
	}
	code := s.db.Failure("write", err).Code
	return code == batch.CodeBadRecord || code == batch.CodeBatchTooLarge
}

// undo rolls back to a savepoint. cause is the refusal that led to this, and is reported if the savepoint no longer
// exists.
func (s *Sink) undo(ctx context.Context, tx *transaction, savepoint string, cause error) error {
	err := tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+savepoint)
	if err != nil && batch.KindOf(s.failure("write", err)) == batch.Permanent {
		return configError("let the table's triggers and constraints use ABORT instead of ROLLBACK",
			"table %s ends the whole transaction when it refuses a row: %w", s.cfg.Table, cause)
	}
	return err
}

// refusedError is the error for a refusal that the caller cannot handle.
func refusedError(out *sink.Output, r sink.Refusal) error {
	e := batch.NewError(batch.Permanent, batch.CodeBadRecord, "write", errors.New(r.Cause),
		"correct the value, or the type or constraint of the column")
	for part := range out.Pieces() {
		if r.Index < len(part.Records) {
			return e.At(part.Partition, part.Records[r.Index].Offset)
		}
		r.Index -= len(part.Records)
	}
	return e
}
