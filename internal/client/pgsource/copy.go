package pgsource

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/rowchange"
)

// Reading a table locks it against DDL, and the application's own statements queue up behind DDL that waits. So each
// table is read in a transaction of its own, and we close the connection as soon as anyone waits for its locks. That
// works even while we are not reading from it, unlike a cancellation. Another connection holds the snapshot, so the
// copy can continue where it was once the DDL has committed.

// copier reads tables in one snapshot.
type copier struct {
	*session
	at       snapshot
	whole    bool // no resync follows, so no partition may be left out
	emit     func(table int, record []byte) error
	reader   *conn // nil until it is needed
	progress receiver.Copy
	logged   time.Time // when progress was last logged
}

var (
	errChangedSinceSnapshot = batch.NewError(batch.Transient, batch.CodeUnavailable, "copy",
		errors.New("a table was truncated, altered or replaced during its copy"), "")
	errGivesWay = errors.New("another session waits for the table")
)

// yieldEvery is the interval at which a copy looks for sessions that wait for it.
const yieldEvery = 100 * time.Millisecond

// inStoredOrder makes each scan of a table in one snapshot return its rows in the same order.
const inStoredOrder = "SET LOCAL synchronize_seqscans = off; SET LOCAL max_parallel_workers_per_gather = 0; " +
	"SET LOCAL enable_seqscan = on; SET LOCAL enable_indexscan = off; SET LOCAL enable_indexonlyscan = off; " +
	"SET LOCAL enable_bitmapscan = off; SET LOCAL enable_tidscan = on; "

// begin begins a transaction in the snapshot.
func (c *copier) begin(ctx context.Context) (err error) {
	if c.reader == nil {
		if c.reader, err = c.db.connect(ctx, forQueries); err != nil {
			return err
		}
		c.reader.endWithClient(ctx)
	}
	return c.reader.exec(ctx, "use the snapshot", c.at.begin())
}

func (c *copier) disconnect() {
	c.reader.close()
	c.reader = nil
}

func (c *copier) finish() {
	c.disconnect()
	c.update(func(st *receiver.Status) { st.Copy = nil })
}

// definitions describes tables as the snapshot has them.
func (c *copier) definitions(ctx context.Context, tables []receiver.Table) (*catalog, error) {
	if err := c.begin(ctx); err != nil {
		return nil, err
	}
	cat, err := readCatalog(ctx, c.reader, c.publicationName(), tables)
	if err != nil {
		return nil, err
	}
	return cat, c.reader.exec(ctx, "read the catalog", "ROLLBACK")
}

// copyTable emits a load and the rows of a table, which the snapshot has as r. The result has an open range if DDL has
// changed some partitions meanwhile.
func (c *copier) copyTable(ctx context.Context, t receiver.Table, r *relation) (*tracked, error) {
	for _, leaf := range r.leaves() {
		c.progress.Expected += leaf.Rows
	}
	c.report()
	if err := c.emit(c.indexOf(t.Source), (&rowchange.Change{Op: rowchange.Load}).Append(nil)); err != nil {
		return nil, err
	}
	c.logged = time.Now()
	table := newTableCopy(t, r, c.at.point)
	for {
		if err := c.copyRest(ctx, table); !errors.Is(err, errGivesWay) {
			return table.known, err
		}
		c.env.Logger.Info("a copy gives way to a session that waits for its table", "table", t.Source)
		c.disconnect()
	}
}

func (c *copier) report() {
	c.update(func(st *receiver.Status) { st.Copy = new(c.progress) })
}

// copyRest emits the rows that have not been emitted yet, in one transaction.
func (c *copier) copyRest(ctx context.Context, t *tableCopy) (err error) {
	if err := c.begin(ctx); err != nil {
		return err
	}
	var locked atomic.Bool
	stop := c.watchLocks(ctx, t.Table, &locked)
	defer func() {
		cause := stop()
		if failed, is := errors.AsType[emitFailure](err); is {
			err = failed.error
		} else if cause != nil {
			err = cause
		}
	}()
	err = c.reader.exec(ctx, "lock table "+t.Source, "LOCK TABLE "+t.was.only()+" IN ACCESS SHARE MODE")
	locked.Store(true)
	if err != nil {
		return err
	}
	if err := c.adapt(ctx, t); err != nil {
		return err
	}
	if err := c.checkConverted(ctx, t); err != nil {
		return err
	}
	for len(t.pieces) > 0 {
		if err := c.emitRows(ctx, t, t.pieces[0]); err != nil {
			return err
		}
		if err := t.finishPiece(ctx, c.reader); err != nil {
			return err
		}
	}
	return c.reader.exec(ctx, "unlock table "+t.Source, "ROLLBACK")
}

// watchLocks closes the reader's socket if another session waits for its locks, or if that cannot be found out. It also
// keeps the status current. stop returns why it has closed the socket, or nil.
func (c *copier) watchLocks(ctx context.Context, t receiver.Table, locked *atomic.Bool) (stop func() error) {
	pid := c.reader.PID()
	socket := c.reader.Conn()
	began := time.Now()
	var cause error
	end := repeat(yieldEvery, func() {
		if cause != nil {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		cause = c.checkWaiters(ctx, pid)
		if cause != nil {
			_ = socket.Close() // the reader's statement fails
			return
		}
		if locked.Load() {
			c.setBlocked("")
		} else if time.Since(began) >= min(time.Second, c.db.Poll) {
			c.reportBlocker(ctx, pid, "copying "+t.Source)
		}
		if c.state.Slot != "" && time.Since(c.Status().Measured) >= c.db.Poll {
			_ = c.measureSlot(ctx) // the next check reports a failure of the connection
		}
	})
	return func() error {
		end()
		c.setBlocked("")
		return cause
	}
}

// checkWaiters returns errGivesWay if a session waits for a table that a backend has locked. The caller holds c.mu.
func (c *copier) checkWaiters(ctx context.Context, pid uint32) error {
	waits, err := c.control.holds(ctx, "look for sessions that wait for a copy", `EXISTS (
	WITH locks AS (SELECT * FROM pg_locks WHERE locktype = 'relation')
	SELECT FROM locks ours JOIN locks theirs USING (database, relation)
	WHERE ours.pid = %d AND ours.granted AND NOT theirs.granted AND theirs.mode = 'AccessExclusiveLock')`, pid)
	if waits {
		return errGivesWay
	}
	return err
}

// adapt compares a table that has been locked with its definition in the snapshot.
func (c *copier) adapt(ctx context.Context, t *tableCopy) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	const noPublication = "" // the next review checks it, and its description lists all tables
	cat, err := readCatalog(ctx, c.control, noPublication, []receiver.Table{t.Table})
	if err != nil {
		return err
	}
	is := cat.Tables[0]
	m, err := t.unreadable(ctx, c.control, is)
	if err != nil || m.parts == nil {
		return err
	}
	if c.whole || !c.missPartitions(t.Table, t.known, is, m.cause, m.parts...) {
		return errChangedSinceSnapshot
	}
	t.leaveOut(m)
	return nil
}

// emitRows reads the rest of a piece with a query, which needs no unescaping, unlike COPY, and is streamed too.
func (c *copier) emitRows(ctx context.Context, t *tableCopy, p *piece) error {
	const reportRows, logEvery = 4096, 10 * time.Second
	table := c.indexOf(t.Source)
	change := rowchange.Change{Op: rowchange.Set, New: make([]rowchange.Cell, len(t.Columns))}
	var record []byte
	// Leaving the results unread would make closing them wait for the rest of the table.
	ctx, abandon := context.WithCancel(ctx)
	results := c.reader.Exec(ctx, inStoredOrder+t.query(p))
	defer results.Close() //nolint:errcheck // an error has been returned
	defer abandon()
	for results.NextResult() {
		for rows := results.ResultReader(); rows.NextRow(); {
			values := rows.Values()
			for i, text := range values[:len(t.Columns)] {
				change.New[i].Text = text
			}
			record = change.Append(record[:0])
			if err := c.emit(table, record); err != nil {
				return emitFailure{err}
			}
			if len(values) > len(t.Columns) {
				p.last = append(p.last[:0], values[len(t.Columns)]...)
			}
			p.rows++
			c.progress.Rows++
			if c.progress.Rows%reportRows != 0 {
				continue
			}
			c.report()
			if time.Since(c.logged) >= logEvery {
				c.env.Logger.Info(c.progress.String())
				c.logged = time.Now()
			}
		}
	}
	if err := results.Close(); err != nil {
		return failure("copy table "+t.Source, err)
	}
	return nil
}

// emitFailure is an error of copier.emit. The copy cannot continue after it, because the row may have been taken.
type emitFailure struct{ error }
