package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/sink"
)

// Sink writes to a table. See the package's documentation for what it guarantees.
type Sink struct {
	port
	cfg     Config
	db      *sqldb.DB
	dialect Dialect
	scan    *jsonscan.Scanner // for the columns and Deleted
	found   []jsonscan.Field  // the fields of the record that was scanned last
	names   [][]byte          // the names of those fields, as JSON strings

	form      sinkport.Form
	former    sinkport.Form // see sinkport.Rekeyer
	rekeyedAt batch.Txid
	lockWait  time.Duration // see sinkport.LockLimiter; zero without a limit

	// These change only during the first claims of the pipeline's sinks: see shared_table.go.
	connection string // equal for the sinks that can use each other's connection
	reached    reached
	unlocated  bool // the last call of Locate has failed
	met        bool

	identity atomic.Pointer[string] // the last shape.identity, for other sinks to read

	mu       sync.Mutex
	claimed  bool
	progress sink.Progress // as the database holds it; valid if claimed
	shape    shape         // valid if claimed
	tx       *transaction  // holds the prepared rows; nil between calls unless Dialect.Holds
	out      *sink.Output  // the prepared output, or nil
	keys     keyLog        // valid if claimed
	pieces   pieceSize

	relabeling relabeling // of the output that is being written

	earlier, later []*Sink // the pipeline's other SQL sinks, by whether they commit before this one
	// readsOthers is set once the table's deferred triggers may have read a table with another sink's prepared rows.
	readsOthers bool
	// rehearses is set if the sink only tests whether the table accepts rows. It then tracks no spellings, because a
	// row that has to wait for its key is not a failure.
	rehearses bool
}

var _ sink.Screener = (*Sink)(nil)

// New returns a sink. It does not connect.
func New(cfg Config) (*Sink, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	db, err := cfg.open()
	if err != nil {
		return nil, err
	}
	fields := append(slices.Clone(cfg.Columns), Deleted)
	s := &Sink{cfg: cfg, db: db, dialect: cfg.dialect(), scan: jsonscan.New(fields), found: make([]jsonscan.Field, len(fields))}
	s.connection = cfg.URL + "\x00" + cfg.PasswordFile + "\x00" + cfg.Path
	s.port = sinkport.New(s, abilities{s})
	for _, name := range fields {
		s.names = append(s.names, value.AppendJSON(nil, value.StringOf(name)))
	}
	return s, nil
}

// CommitsBetween tells the sink which other sinks of its pipeline commit a batch before it, and which after it. The
// engine calls it, so that the sink does not refuse a row merely because it cannot see their uncommitted rows.
func (s *Sink) CommitsBetween(earlier, later []sink.Sink) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.earlier, s.later = sqlSinks(earlier), sqlSinks(later)
}

func sqlSinks(all []sink.Sink) (found []*Sink) {
	for _, other := range all {
		if s, ok := other.(*Sink); ok {
			found = append(found, s)
		}
	}
	return found
}

func (s *Sink) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, s.cfg.Timeout)
}

// failure classifies an error as a *batch.Error. It returns nil if err is nil.
func (s *Sink) failure(op string, err error) error {
	if err == nil {
		return nil
	}
	if s.exceedsLockWait(err) {
		return s.lockedError(op, err)
	}
	if e := s.explainWait(op, err); e != nil {
		return e
	}
	return s.db.Failure(op, err)
}

// Progress implements sink.Sink.
func (s *Sink) Progress(ctx context.Context) (sink.Progress, error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	if s.cfg.noFile() {
		return sink.Progress{}, nil // a claim creates the file, or says how to
	}
	p, err := s.read(ctx, s.db)
	return p, s.withGrants(ctx, s.failure("reading the progress", err))
}

// read reads the progress; the zero value if there is none.
func (s *Sink) read(ctx context.Context, q sqldb.Queryer) (sink.Progress, error) {
	there, err := s.db.TableExists(ctx, q, s.cfg.progressName())
	if err != nil || !there {
		return sink.Progress{}, err
	}
	var txid, epoch int64
	var chain string
	err = q.QueryRowContext(ctx, "SELECT txid, epoch, chain FROM "+s.cfg.progressName()+" WHERE pipeline = "+s.db.Param(1)+" AND sink = "+s.db.Param(2), s.cfg.Pipeline, s.cfg.Sink).Scan(&txid, &epoch, &chain)
	if errors.Is(err, sql.ErrNoRows) {
		return sink.Progress{}, nil
	}
	if err != nil {
		return sink.Progress{}, err
	}
	digest, err := strconv.ParseUint(chain, 16, 64)
	if err != nil || txid < 0 || epoch < 0 {
		return sink.Progress{}, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "progress",
			fmt.Errorf("the row of %s in %s says txid %d, epoch %d, chain %q", s.cfg.Sink, progressTable, txid, epoch, chain),
			phrase.Of("restore the database, or remove the row and %s; to write all output again, "+
				"remove the row, empty the table and %s", cmdline.ResetSink(s.cfg.Sink).Run(), cmdline.StartOver))
	}
	return sink.Progress{Txid: batch.Txid(txid), Epoch: batch.Epoch(epoch), Chain: digest}, nil
}

// Claim implements sink.Sink.
func (s *Sink) Claim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop()
	p, err := s.claim(ctx, epoch)
	mayBeHeld := err != nil && (batch.KindOf(err) == batch.Permanent || errors.Is(err, sinkport.ErrLocked))
	if mayBeHeld && s.shape.identity == "" {
		// The run may put this sink on hold, and must then know which other sinks are tied to its table.
		_ = s.locate(ctx) // the claim's error is the one to report
	}
	return p, s.withGrants(ctx, err)
}

func (s *Sink) claim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	if err := s.checkUnlocked(ctx, epoch); err != nil {
		return sink.Progress{}, err
	}
	reserves, err := s.needsReservation(ctx, s.db) // before the setup can alter the table of another pipeline
	if err != nil {
		return sink.Progress{}, s.failure("claim", err)
	}
	if err := s.setUp(ctx, epoch); err != nil {
		return sink.Progress{}, err
	}
	if err := s.makeProgress(ctx); err != nil {
		return sink.Progress{}, err
	}
	shape, err := s.loadCheckedShape(ctx)
	if err != nil {
		return sink.Progress{}, s.failure("reading the table's definition", err)
	}
	if s.keys, err = s.openKeyLog(ctx, &shape); err == nil {
		err = s.keys.takeOver(ctx)
	}
	if err != nil {
		return sink.Progress{}, s.failure("opening "+keysTable, err)
	}
	if err := s.identifyDatabase(ctx); err != nil {
		return sink.Progress{}, s.failure("identifying the database", err)
	}
	if err := s.checkOwnTable(shape.relation); err != nil {
		return sink.Progress{}, err
	}
	if err := s.endEarlierRuns(ctx, epoch); err != nil {
		return sink.Progress{}, err
	}
	var p sink.Progress
	err = s.in(ctx, func(tx *transaction) (err error) {
		if err := s.dialect.Lock(ctx, tx, s.lockName(), s.cfg.Timeout*2/3); err != nil {
			return err
		}
		if reserves {
			if err := s.reserveTable(ctx, tx); err != nil {
				return err
			}
		}
		if err := s.raise(ctx, tx, epoch); err != nil {
			return err
		}
		if err := s.noteUsedTable(ctx, tx); err != nil {
			return err
		}
		if err := s.noteFirstNames(ctx, tx, shape.labels); err != nil {
			return err
		}
		if p, err = s.read(ctx, tx); err == nil && p.Epoch != epoch {
			err = s.deposed(p.Epoch, epoch)
		}
		return err
	})
	if err != nil {
		return sink.Progress{}, s.failure("claim", err)
	}
	s.shape = shape
	if err := s.meetEarlier(); err != nil {
		return sink.Progress{}, err
	}
	s.claimed = true
	s.progress = p
	return p, nil
}

// endEarlierRuns terminates the sink's open transactions, unless a run with a higher epoch has claimed it.
func (s *Sink) endEarlierRuns(ctx context.Context, epoch batch.Epoch) error {
	held, err := s.read(ctx, s.db)
	if err != nil {
		return s.failure("reading the progress", err)
	}
	if held.Epoch > epoch {
		return s.deposed(held.Epoch, epoch)
	}
	return s.failure("terminating an earlier run's transaction", s.dialect.EndOthers(ctx, s.db, s.lockName()))
}

// raise writes the epoch to the progress, unless that has a higher one. The transaction holds the sink's lock.
func (s *Sink) raise(ctx context.Context, tx *transaction, epoch batch.Epoch) error {
	n, table := s.db.Param, s.cfg.progressName()
	var rows int
	if err := tx.QueryRowContext(ctx, "SELECT count(*) FROM "+table+" WHERE pipeline = "+n(1)+" AND sink = "+n(2), s.cfg.Pipeline, s.cfg.Sink).Scan(&rows); err != nil {
		return err
	}
	if rows > 0 {
		_, err := tx.ExecContext(ctx, "UPDATE "+table+" SET epoch = "+n(1)+" WHERE pipeline = "+n(2)+" AND sink = "+n(3)+" AND epoch <= "+n(4),
			int64(epoch), s.cfg.Pipeline, s.cfg.Sink, int64(epoch))
		return err
	}
	if _, err := tx.ExecContext(ctx, "INSERT INTO "+table+" (pipeline, sink, txid, epoch, chain) VALUES ("+n(1)+", "+n(2)+", 0, "+n(3)+", "+n(4)+")",
		s.cfg.Pipeline, s.cfg.Sink, int64(epoch), hex(0)); err != nil {
		return s.raced("claim", err)
	}
	return nil
}

// lockName identifies the sink's transactions among all of the database's.
func (s *Sink) lockName() string { return s.cfg.lockPrefix() + s.cfg.Sink }

// lockPrefix starts the lock names of all sinks of the pipeline.
func (c *Config) lockPrefix() string { return c.progressName() + "." + c.Pipeline + "." }

func (s *Sink) deposed(held, epoch batch.Epoch) error {
	return sink.Deposed("table "+s.cfg.Table, held, epoch)
}

// drop rolls back any prepared batch, and marks the sink as unclaimed.
func (s *Sink) drop() {
	if s.tx != nil {
		s.tx.rollback() //nolint:errcheck // a claim ends it on the server
	}
	s.claimed = false
	s.tx = nil
	s.out = nil
}

// abandon drops a batch that has failed, and returns the failure.
func (s *Sink) abandon(op string, err error) error {
	connected := s.tx != nil
	s.drop()
	if connected && errors.Is(err, context.DeadlineExceeded) { // a statement is slow, so no pooler is to blame
		e := s.db.Failure(op, err)
		if s.isPostgres() {
			e.Remedy = sqldb.RemedySlowStatement
		}
		return e
	}
	return s.failure(op, err)
}

var errUnclaimed = errors.New("the sink isn't claimed, or has nothing prepared")

// Prepare implements sink.Sink. It fails with batch.CodeBadRecord if the table refuses a record.
func (s *Sink) Prepare(ctx context.Context, out *sink.Output) error {
	refused, err := s.Screen(ctx, out, 1)
	if len(refused) > 0 {
		return refusedError(out, refused[0])
	}
	return err
}

// Streamer implements sink.Streamer.
func (s *Sink) Streamer() sink.Streamer { return s }

// Screen implements sink.Screener.
func (s *Sink) Screen(ctx context.Context, out *sink.Output, limit int) ([]sink.Refusal, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.claimed || s.out != nil {
		return nil, s.failure("prepare", errUnclaimed)
	}
	refused, err := s.prepare(ctx, out, max(limit, 1))
	if err != nil {
		return nil, s.withGrants(ctx, s.abandon("writing the batch", err))
	}
	if len(refused) == 0 {
		s.out = out
	}
	return refused, nil
}

func (s *Sink) prepare(ctx context.Context, out *sink.Output, limit int) ([]sink.Refusal, error) {
	tx, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	s.tx = tx
	if err := s.enter(ctx, tx); err != nil {
		return nil, err
	}
	if err := s.followLabels(ctx, tx, out); err != nil {
		return nil, err
	}
	if err := s.rekeyAlone(ctx, tx, out); err != nil {
		return nil, err
	}
	refused, err := s.write(ctx, tx, out, limit)
	if err != nil || len(refused) == 0 && s.dialect.Holds() {
		return nil, err
	}
	s.tx = nil
	return refused, tx.rollback()
}

// enter takes the sink's lock for a batch, and checks that its claim still holds.
func (s *Sink) enter(ctx context.Context, tx *transaction) error {
	if err := s.dialect.Lock(ctx, tx, s.lockName(), s.cfg.Timeout*2/3); err != nil {
		return err
	}
	if err := s.limitLockWaits(ctx, tx); err != nil {
		return err
	}
	p, err := s.read(ctx, tx)
	if err != nil {
		return err
	}
	if p != s.progress {
		return fmt.Errorf("another process has claimed the sink: its progress is txid %d of epoch %d, and was txid %d of epoch %d",
			p.Txid, p.Epoch, s.progress.Txid, s.progress.Epoch)
	}
	return nil
}

// Commit implements sink.Sink.
func (s *Sink) Commit(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.claimed || s.out == nil {
		return s.failure("commit", errUnclaimed)
	}
	next := progressAfter(s.out)
	err := s.commit(ctx, next)
	if err != nil {
		return s.abandon("commit", err) // the next claim determines the outcome
	}
	s.progress = next
	s.pieces.committed()
	s.tx = nil
	s.out = nil
	return nil
}

func (s *Sink) commit(ctx context.Context, next sink.Progress) error {
	if s.tx == nil {
		tx, err := s.begin(ctx)
		if err != nil {
			return err
		}
		s.tx = tx
		if err := s.rekeyAlone(ctx, tx, s.out); err != nil {
			return err
		}
		refused, err := s.write(ctx, tx, s.out, 1)
		if err != nil {
			return err
		}
		if len(refused) > 0 {
			return refusedLate(errors.New(refused[0].Cause))
		}
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	if err := s.advance(ctx, s.tx, next); err != nil {
		return err
	}
	return s.publish()
}

func progressAfter(out *sink.Output) sink.Progress {
	return sink.Progress{Txid: out.Txid, Epoch: out.Epoch, Chain: out.Chain}
}

// publish commits the open transaction.
func (s *Sink) publish() error {
	err := s.tx.commit()
	if s.tx.unchecked && s.refuses(err) {
		return refusedLate(err)
	}
	return err
}

// refusedLate is the error for a row that was accepted when the batch was prepared and is refused at its commit. It is
// transient, because the next attempt finds the row while it prepares.
func refusedLate(err error) error {
	return batch.NewError(batch.Transient, batch.CodeBadRecord, "commit",
		fmt.Errorf("the table refuses a row at commit, so the batch is prepared again: %w", err), "")
}

// advance updates the progress to next. It fails if the stored progress is no longer s.progress.
func (s *Sink) advance(ctx context.Context, tx *transaction, next sink.Progress) error {
	n := s.db.Param
	res, err := tx.ExecContext(ctx, "UPDATE "+s.cfg.progressName()+" SET txid = "+n(1)+", epoch = "+n(2)+", chain = "+n(3)+
		" WHERE pipeline = "+n(4)+" AND sink = "+n(5)+" AND txid = "+n(6)+" AND epoch = "+n(7)+" AND chain = "+n(8),
		int64(next.Txid), int64(next.Epoch), hex(next.Chain), s.cfg.Pipeline, s.cfg.Sink, int64(s.progress.Txid), int64(s.progress.Epoch), hex(s.progress.Chain))
	if err != nil {
		return err
	}
	rows, err := res.RowsAffected()
	if err != nil {
		return err
	}
	if rows != 1 {
		return errors.New("the sink was claimed by another process")
	}
	return nil
}

func hex(chain uint64) string { return fmt.Sprintf("%016x", chain) }

// Abort implements sink.Sink.
func (s *Sink) Abort(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.claimed || s.out == nil {
		return s.failure("abort", errUnclaimed)
	}
	tx := s.tx
	s.tx, s.out = nil, nil
	if tx == nil {
		return nil
	}
	if err := tx.rollback(); err != nil {
		s.claimed = false
		return s.failure("abort", err)
	}
	return nil
}

// Forget implements sink.Sink.
func (s *Sink) Forget(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.claimed || s.out != nil {
		return s.failure("forget", errUnclaimed)
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	next := sink.Progress{Epoch: s.progress.Epoch}
	err := s.in(ctx, func(tx *transaction) error {
		if err := s.keys.clear(ctx, tx); err != nil {
			return err
		}
		return s.advance(ctx, tx, next)
	})
	if err != nil {
		s.drop()
		return s.failure("forget", err)
	}
	s.progress = next
	return nil
}

// Close implements sink.Sink.
func (s *Sink) Close(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop()
	return s.failure("close", s.db.Close())
}
