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

// write writes the records that the table accepts and returns the others. Once it has found limit of those, it may stop
// with only a part written. It leaves the savepoint beforeWrite in place.
func (s *Sink) write(ctx context.Context, tx *transaction, out *sink.Output, limit int) ([]sink.Refusal, error) {
	if err := tx.exec(ctx, "SAVEPOINT "+beforeWrite); err != nil {
		return nil, err
	}
	err := s.writeAll(ctx, tx, out)
	if !errors.Is(err, errSearch) && !s.refuses(err) {
		return nil, err
	}
	if err := s.undo(ctx, tx, beforeWrite, err); err != nil {
		return nil, err
	}
	// The table may have been altered, and no row must be refused for a column's former type.
	if s.shape, err = s.loadShape(ctx, tx); err != nil {
		return nil, err
	}
	return (&search{Sink: s, tx: tx, most: limit}).run(ctx, out)
}

// writeAll is the fast path. It sends many records with each statement and gives up at the first problem.
func (s *Sink) writeAll(ctx context.Context, tx *transaction, out *sink.Output) error {
	var c chunk
	for _, r := range out.All() {
		object, err := s.object(r)
		if err != nil {
			return errSearch
		}
		if !c.hasRoom(object) {
			if err := s.send(ctx, tx, &c, c.rows); err != nil {
				return err
			}
			c.reset()
		}
		c.add(object, r.Value == nil)
	}
	if c.rows == 0 {
		return nil
	}
	if err := s.send(ctx, tx, &c, c.rows); err != nil {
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
func (s *Sink) checkDeferred(ctx context.Context, tx *transaction) (err error) {
	if d, ok := s.dialect.(cataloged); ok {
		ctx, cancel := s.limit(ctx)
		defer cancel()
		tx.unchecked, err = d.checkDeferred(ctx, tx, &s.cfg, &s.shape)
	}
	return err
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
	c.array, c.rows, c.deletes = append(c.array, object...), c.rows+1, c.deletes || deletes
}

func (c *chunk) reset() { *c = chunk{array: c.array[:0]} }

func (c *chunk) text() string { return "[" + string(c.array) + "]" }

// send has the database parse all records of a chunk and apply the first n.
func (s *Sink) send(ctx context.Context, tx *transaction, c *chunk, n int) error {
	text := c.text()
	if c.deletes {
		if err := tx.exec(ctx, s.shape.statements.Remove, text, n); err != nil {
			return err
		}
	}
	return tx.exec(ctx, s.shape.statements.Write, text, n)
}

// refuses reports whether an error can be caused by the content of a row.
func (s *Sink) refuses(err error) bool {
	if err == nil {
		return false
	}
	code := s.db.Failure("write", err).Code
	return code == batch.CodeBadRecord || code == batch.CodeBatchTooLarge
}

// undo rolls back to a savepoint after the refusal cause.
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
	for _, part := range out.Parts {
		if r.Index < len(part.Records) {
			return e.At(part.Partition, part.Records[r.Index].Offset)
		}
		r.Index -= len(part.Records)
	}
	return e
}
