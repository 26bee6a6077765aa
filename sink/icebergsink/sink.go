package icebergsink

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"github.com/apache/iceberg-go/catalog"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/catalogs"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/format/icebergrow"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/icebergsink/internal/lake"
)

// maxMemory is what writing may take, unless the output's stream allows less.
const maxMemory = 64 << 20

type port = sinkport.Port

// Sink writes to an Iceberg table. See the package's documentation for what it guarantees.
type Sink struct {
	port

	cfg          Config
	partitioning []icebergrow.Partitioning
	property     string // the name of the table property with the progress
	catalog      *catalogs.Catalog
	table        *lake.Table

	epoch            batch.Epoch // of the last claim
	progress         progress    // as the table holds it, after a claim
	expectsTable     bool        // see sinkport.Expecter
	isDropped        bool        // the last claim has found that the table is gone, and has not created it again
	hasLoggedHistory bool
	// fence is the sink's last snapshot, after which none of its earlier requests can be applied. It is 0 while the
	// outcome of a request is unknown.
	fence    int64
	prepared *pendingCommit // may be nil
	memory   int64

	expiry               lake.Expiry
	isMaintainedByEngine bool // see sinkport.Maintainer
}

var (
	_ sink.Sink     = (*Sink)(nil)
	_ sink.Streamer = (*Sink)(nil)
	_ sink.Paced    = (*Sink)(nil)
)

// New returns a sink. It does no I/O.
func New(cfg Config) (*Sink, error) {
	partitioning, err := cfg.check()
	if err != nil {
		return nil, cfg.invalid(err)
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	s := &Sink{cfg: cfg, partitioning: partitioning, property: cfg.property(progressPrefix), memory: maxMemory}
	if s.catalog, err = catalogs.Open(context.Background(), cfg.access()); err != nil {
		return nil, err
	}
	s.table = &lake.Table{
		Catalog: s.catalog, Name: cfg.name(), Writer: s.property, Exclusive: s.upserts(), NewTempFile: newTempFile,
		Layout: cfg.layout(), ColumnsProperty: cfg.property(columnsPrefix),
	}
	s.port = sinkport.New(s, s.abilities())
	return s, nil
}

func (s *Sink) upserts() bool { return len(s.cfg.Key) > 0 }

// Streamer implements sink.Streamer.
func (s *Sink) Streamer() sink.Streamer { return s }

// Pace implements sink.Paced.
func (s *Sink) Pace() sink.Pace {
	pace := s.cfg.Pace
	pace.Layout = s.cfg.layout().Text()
	return pace
}

// load loads the table, and reports whether it exists. That it does not is an error unless the sink may create it.
func (s *Sink) load(ctx context.Context) (exists bool, _ error) {
	err := s.table.Load(ctx)
	switch {
	case !errors.Is(err, catalog.ErrNoSuchTable):
		return err == nil, err
	case s.cfg.CreateTable:
		return false, nil
	}
	return false, s.table.Refusal("create it, correct its name, or set create_table", "does not exist")
}

// Progress implements sink.Sink.
func (s *Sink) Progress(ctx context.Context) (sink.Progress, error) {
	if exists, err := s.load(ctx); !exists {
		return sink.Progress{}, err
	}
	at, err := s.state()
	return at.public(), err
}

// Claim implements sink.Sink. It commits an empty snapshot, because a change of properties would not conflict with the
// commit of an earlier run. If the table has lost rows, it returns the progress that is left.
func (s *Sink) Claim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	s.discardPrepared(ctx)
	exists, err := s.load(ctx)
	if err != nil {
		return sink.Progress{}, err
	}
	s.isDropped = !exists && (s.expectsTable || s.progress.Txid > 0)
	if s.isDropped { // the name stays free, so that the user can still restore the table; see beginWrite
		s.cfg.Logger.Warn("the " + s.table.String() + " no longer exists")
		s.epoch = epoch
		return sink.Progress{Epoch: epoch}, nil
	}
	if !exists {
		if err := s.create(ctx); err != nil {
			return sink.Progress{}, err
		}
	}
	if err := s.table.CheckStorage(ctx); err != nil {
		return sink.Progress{}, err
	}
	at, err := s.countedState(ctx)
	if err != nil {
		return sink.Progress{}, err
	}
	if at.Epoch > epoch {
		return sink.Progress{}, sink.Deposed(s.table.String(), at.Epoch, epoch)
	}
	if err := s.adaptTable(ctx); err != nil {
		return sink.Progress{}, err
	}
	if at.mismatch != "" {
		s.cfg.Logger.Warn("the "+s.table.String()+" "+at.mismatch, "txid", uint64(at.Txid))
	}
	if s.epoch == 0 && s.hasOtherPartitioning() {
		s.cfg.Logger.Warn(otherPartitioning, "table", s.cfg.Table)
	}
	s.epoch = epoch
	s.progress = at.progress
	if at.isUntrusted { // the stored progress stays, so that the user can still undo the cause; see beginWrite
		return sink.Progress{Epoch: epoch}, nil
	}
	if at.mismatch == "" && at.Epoch == epoch && s.fence != 0 && at.Snapshot == s.fence { // a retry with nothing to fence
		return at.public(), nil
	}
	err = s.publish(ctx, s.newCommit(at.Txid, at.Chain))
	return s.progress.public(), err
}

func (s *Sink) create(ctx context.Context) error {
	return s.table.Create(ctx, s.partitioning, cmp.Or(s.cfg.FormatVersion, 2), s.cfg.Pace.Every)
}

// bind matches the sink's columns with those of the loaded table. The table may still need the changes of adaptTable.
func (s *Sink) bind() (*lake.Binding, error) {
	if err := s.checkOtherSinks(); err != nil {
		return nil, err
	}
	return s.table.Bind(s.cfg.CreateTable)
}

// adaptTable gives the table the sink's columns.
func (s *Sink) adaptTable(ctx context.Context) error {
	binding, err := s.bind()
	if err != nil || !binding.NeedsAlter() {
		return err
	}
	return s.table.Alter(ctx, binding)
}

// beginWrite starts a write to a claimed table. It discards any prepared commit, loads the table, and checks that the sink
// can continue. It also creates the table or fences earlier runs, if the claim has put that off.
func (s *Sink) beginWrite(ctx context.Context) (*lake.Binding, error) {
	s.discardPrepared(ctx)
	err := s.table.Load(ctx)
	if errors.Is(err, catalog.ErrNoSuchTable) {
		if !s.isDropped {
			return nil, s.behindUnless("restore it", "has been dropped")
		}
		s.progress = progress{} // the claim has reported the loss, and the caller continues regardless
		err = s.create(ctx)
	}
	s.isDropped = false
	if err != nil {
		return nil, err
	}
	if err := s.confirm(ctx); err != nil {
		return nil, err
	}
	if s.progress.Epoch < s.epoch { // the claim has not fenced earlier runs, which could delete the new files as orphans
		if err := s.publish(ctx, s.newCommit(s.progress.Txid, s.progress.Chain)); err != nil {
			return nil, err
		}
	}
	binding, err := s.bind()
	if err == nil && binding.NeedsAlter() {
		return nil, errRedefined
	}
	return binding, err
}

// Prepare implements sink.Sink. It writes the data files and the manifests.
func (s *Sink) Prepare(ctx context.Context, out *sink.Output) error {
	binding, err := s.beginWrite(ctx)
	if err != nil {
		return err
	}
	s.logLongHistory()
	if out.Stream != nil && out.Stream.Room > 0 {
		const minMemory = 1 << 20
		s.memory = min(max(out.Stream.Room, minMemory), maxMemory)
	}
	c := s.newCommit(out.Txid, out.Chain)
	if s.upserts() {
		err = c.Upsert(binding, recordsOf(ctx, out))
	} else {
		err = c.Append(binding, valuesOf(recordsOf(ctx, out)))
	}
	if err == nil {
		err = s.stage(ctx, c)
	}
	if err != nil {
		c.Close(ctx)
		return err
	}
	s.prepared = c
	return nil
}

func recordsOf(ctx context.Context, out *sink.Output) lake.Records {
	return func(yield func(*sink.Record, error) bool) {
		for part := range out.Pieces() {
			if ctx.Err() != nil {
				break
			}
			for i := range part.Records {
				if !yield(&part.Records[i], nil) {
					return
				}
			}
		}
		if err := cmp.Or(ctx.Err(), out.Err()); err != nil {
			yield(nil, err)
		}
	}
}

func valuesOf(records lake.Records) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for r, err := range records {
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(r.Value, nil) {
				return
			}
		}
	}
}

// Commit implements sink.Sink. It then maintains the table, unless the engine does that in the background.
func (s *Sink) Commit(ctx context.Context) error {
	c := s.prepared
	if c == nil {
		return batch.NewError(batch.Permanent, batch.CodeInternal, operation, errors.New("nothing is prepared"), "")
	}
	s.prepared = nil
	if err := s.publish(ctx, c); err != nil {
		return err
	}
	if !s.isMaintainedByEngine {
		s.maintain(ctx)
	}
	return nil
}

// Abort implements sink.Sink.
func (s *Sink) Abort(ctx context.Context) error {
	s.discardPrepared(ctx)
	return nil
}

func (s *Sink) discardPrepared(ctx context.Context) {
	if s.prepared != nil {
		s.prepared.Close(ctx)
		s.prepared = nil
	}
}

// Forget implements sink.Sink.
func (s *Sink) Forget(ctx context.Context) error {
	if _, err := s.beginWrite(ctx); err != nil {
		return err
	}
	return s.publish(ctx, s.newCommit(0, 0))
}

// Close implements sink.Sink.
func (s *Sink) Close(ctx context.Context) error {
	s.discardPrepared(ctx)
	s.table.Close()
	return s.catalog.Close()
}
