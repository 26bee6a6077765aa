// Package share keeps one slot's share of a cluster's rows, and reads the shares of all slots as one store.
//
// A slot's journal is authoritative. It holds an image of the rows at a committed txid, and then the write sets of each
// batch that the slot has prepared, whether or not the batch committed. The local database holds committed write sets
// only, and the journal's mark after the last of them. All write sets that can still commit follow that mark, so a
// restore continues there, and an image is taken there. A record also holds the slot's output, which the caller
// delivers before it applies the record. The receipts for that output are stored with the mark, so they remain after
// the record has been trimmed.
//
// README.md describes the records.
package share

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// A new image replaces at least minCompactBytes of writes, and within imagePause after the last one at least
	// busyCompactBytes. The journal of a small slot thus stays short, and a backlog is not slowed by frequent images.
	minCompactBytes, busyCompactBytes = 128 << 10, 16 << 20
	imagePause                        = 30 * time.Second
	// keptEntries is how many of the local database's ledger entries remain after a trim.
	keptEntries = 1 << 14
)

// Config describes a slot.
type Config struct {
	Slot, Slots int
	// Journal is the slot's journal. The caller holds its lease, and closes it.
	Journal txstate.Journal
	// Store configures the local database, in a directory of its own. The number of shards comes from the master's store.
	Store pebblestate.Options
	// Progress, if not nil, is called during Open and Seed.
	Progress func(protocol.Progress)
	// WrapFile, if not nil, lets the caller observe the temporary files that hold restored batches.
	WrapFile func(spill.File) spill.File

	compactBytes int64 // replaces minCompactBytes and busyCompactBytes, unless it is 0
	partBytes    int   // replaces the result of partLimit, unless it is 0
}

func (c *Config) progress(done, total int64) {
	if c.Progress != nil {
		c.Progress(protocol.Progress{Done: done, Total: total})
	}
}

func (c *Config) commit(txid batch.Txid, sets []*state.WriteSet, note []byte) pebblestate.Commit {
	return pebblestate.PartCommit(txid, sets, note).OfSlot(c.Slot, c.Slots)
}

// Restored is what Open has found in the journal.
type Restored struct {
	Generation uint64 // 0 if the journal is empty
	Applied    batch.Txid
	Pending    []protocol.Ref // the write sets after Applied, which may or may not have committed
}

// Share is the data of one slot. Append, Apply, Compact and Serve may run concurrently with each other, but only Serve
// allows several calls at once. After an error from Append, Apply or Seed, the caller must close the share.
type Share struct {
	cfg     Config
	db      atomic.Pointer[pebblestate.DB]
	history history
	files   *spill.Pool // the temporary files of the restored batches that had parts

	// imaging is held while an image is written. It guards the next three fields.
	imaging           sync.Mutex
	image, imageBytes int64
	imaged            time.Time // zero if an earlier owner wrote the image

	mu      sync.Mutex
	applied position
	end     txstate.Mark
	pending protocol.Pending[prepared]
}

// prepared is a batch in the journal.
type prepared struct {
	sets     []*state.WriteSet
	output   *spill.Blocks
	receipts deliver.Receipts
	mark     txstate.Mark // the journal's mark after the batch's last record
	space    *spill.Space // holds the sets and the output if they were restored from parts; otherwise nil
}

// discard removes the temporary files of batches that were replaced.
func discard(replaced []protocol.Prepared[prepared]) {
	for _, p := range replaced {
		p.Value.space.Close()
	}
}

// Open brings the local database up to the last txid that the journal knows to be committed. It rebuilds a database
// that is missing, corrupt or outdated. If the journal is empty, the rows are left alone until Seed.
//
// If the journal has lost batches that the database holds, Open keeps the database and fails. With a SEED file in the
// database's directory, it repairs the journal instead.
func Open(ctx context.Context, cfg Config) (*Share, Restored, error) {
	if err := cfg.Journal.Fence(ctx); err != nil {
		return nil, Restored{}, err
	}
	cfg.Store.Journal = nil
	cfg.Store.Remote = nil
	cfg.Store.CreateIfMissing = true
	r := &restore{Config: cfg, limit: math.MaxUint64}
	s := &Share{cfg: cfg}
	err := cfg.Journal.Read(ctx, func(v txstate.JournalView) error {
		head := v.Head()
		s.end = head.End
		s.image = head.Image
		s.imageBytes = head.ImageBytes
		return r.run(ctx, v)
	})
	s.db.Store(r.db)
	if err == nil && r.repairs {
		err = s.repairJournal(ctx, r.at)
	}
	if err == nil {
		err = r.removeSeedFile()
	}
	if err == nil {
		err = s.history.add(r.db, r.at.generation, time.Now())
	}
	if err != nil {
		return nil, Restored{}, errors.Join(err, r.close())
	}
	s.applied = r.at
	s.pending = r.pending
	s.files = r.files
	restored := Restored{Generation: r.at.generation, Applied: r.at.mark.Txid}
	for _, p := range r.pending {
		restored.Pending = append(restored.Pending, p.Ref)
	}
	return s, restored, nil
}

// DB returns the local database, for reading. Seed replaces it.
func (s *Share) DB() *pebblestate.DB { return s.db.Load() }

// Append makes the write sets and the output of an attempt durable, and keeps them until they are applied or replaced.
// committed is the highest txid that is known to be committed and delivered. Blocks of the output may be joined.
func (s *Share) Append(
	ctx context.Context, ref protocol.Ref, committed batch.Txid, sets []*state.WriteSet, output *spill.Blocks,
	receipts deliver.Receipts,
) error {
	s.mu.Lock()
	end, applied := s.end, s.applied
	s.mu.Unlock()
	if applied.generation == 0 || ref.Txid <= max(committed, applied.mark.Txid) {
		return internalError("slot %d cannot prepare txid %d at txid %d of generation %d",
			s.cfg.Slot, ref.Txid, max(committed, applied.mark.Txid), applied.generation)
	}
	// Once the batch has committed, it is too late to find that the write sets cannot be applied.
	if err := s.DB().Fits(s.cfg.commit(ref.Txid, sets, nil)); err != nil {
		return err
	}
	p := prepared{sets: sets, output: output, receipts: receipts, mark: end}
	head := write{ref: ref, committed: committed, receipts: receipts}
	err := cutRecords(head, p, s.cfg.partLimit(), func(w *write) error {
		after := p.mark
		record, to := pebblestate.SealRecord(after, ref.Txid, w.encode())
		p.mark = to
		return s.cfg.Journal.Append(ctx, after, to, record)
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.end = p.mark
	replaced := s.pending.Add(ref, p)
	s.mu.Unlock()
	discard(replaced)
	return nil
}

// Output returns the output of a pending attempt.
func (s *Share) Output(ref protocol.Ref) *spill.Blocks {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.pending, func(p protocol.Prepared[prepared]) bool { return p.Ref == ref })
	invariant.Check(i >= 0, "slot %d has not prepared attempt %s of txid %d", s.cfg.Slot, ref.Attempt, ref.Txid)
	return s.pending[i].Value.output
}

// Receipts returns the receipts of the batches that have been applied.
func (s *Share) Receipts() deliver.Receipts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applied.receipts
}

// Apply writes the next pending write sets, which must be those of ref, to the local database.
func (s *Share) Apply(ctx context.Context, ref protocol.Ref) error {
	s.mu.Lock()
	at := s.applied
	if len(s.pending) == 0 || s.pending[0].Ref != ref || ref.Txid != at.mark.Txid+1 {
		s.mu.Unlock()
		return internalError("slot %d is at txid %d, and attempt %s of txid %d is not the next that it has prepared",
			s.cfg.Slot, at.mark.Txid, ref.Attempt, ref.Txid)
	}
	next := s.pending[0].Value
	s.mu.Unlock()
	at = at.after(next)
	db := s.DB()
	if err := db.Commit(ctx, []pebblestate.Commit{s.cfg.commit(ref.Txid, next.sets, at.encode())}); err != nil {
		return err
	}
	s.mu.Lock()
	s.applied = at
	s.pending.Take(ref.Txid)
	s.mu.Unlock()
	next.space.Close()
	return s.history.add(db, at.generation, time.Now())
}

// Seed replaces the slot's rows with its share of the master's, which are at txid. ask passes a request to the master's
// Seeder. The journal changes atomically, and last.
func (s *Share) Seed(
	ctx context.Context, generation uint64, txid batch.Txid, ask func(ctx context.Context, request []byte) ([]byte, error),
) error {
	s.imaging.Lock()
	defer s.imaging.Unlock()
	s.history.clear(false)
	q := request{op: opSeed, at: pebblestate.Point{Generation: generation, Txid: txid}, slot: s.cfg.Slot}
	var done int64
	fetch := func() (page, error) {
		b, err := ask(ctx, q.encode())
		if err != nil {
			return page{}, err
		}
		done += int64(len(b))
		s.cfg.progress(done, 0)
		return decodeReply(b)
	}
	p, err := fetch()
	if err != nil {
		return err
	}
	if err := s.DB().Close(); err != nil {
		return err
	}
	o := s.cfg.Store
	o.Shards = p.shards
	part, err := pebblestate.CreatePart(ctx, o)
	if err != nil {
		return err
	}
	s.db.Store(part.DB)
	// No journal has this stamp, so the database is rebuilt if the image does not arrive.
	at := position{generation: generation, mark: txstate.Mark{
		Journal: cmp.Or(s.end.Journal, rand.Uint64()|1), Offset: s.end.Offset + 1, Stamp: rand.Uint64(), Txid: txid,
	}}
	err = part.Fill(ctx, txid, at.encode(), func(put pebblestate.PutRows) (err error) {
		for {
			if err := p.putRows(put); err != nil || !p.more {
				return err
			}
			q.cursor = p.next
			if p, err = fetch(); err != nil {
				return err
			}
		}
	})
	if err != nil {
		return err
	}
	if err := s.sendImage(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	s.applied = at
	s.end = at.mark
	s.pending = nil
	s.mu.Unlock()
	s.files.Close()
	return s.history.add(part.DB, generation, time.Now())
}

// Compact releases old snapshots, and writes a new image if the applied writes since the last image are larger than
// that image. The caller repeats it every few seconds.
func (s *Share) Compact(ctx context.Context) error {
	s.history.expire(time.Now())
	s.imaging.Lock()
	defer s.imaging.Unlock()
	db := s.DB()
	if first, last := db.Ledger(); last-first > 2*keptEntries {
		if err := db.TrimLedger(ctx, last-keptEntries); err != nil {
			return err
		}
	}
	s.mu.Lock()
	written := s.applied.mark.Offset - s.image
	s.mu.Unlock()
	least := int64(minCompactBytes)
	if time.Since(s.imaged) < imagePause {
		least = busyCompactBytes
	}
	if written <= max(s.imageBytes, cmp.Or(s.cfg.compactBytes, least)) {
		return nil
	}
	return s.sendImage(ctx)
}

// sendImage makes the local database the journal's image. REQUIRES: s.imaging is held.
func (s *Share) sendImage(ctx context.Context) error {
	db := s.DB()
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	at, err := positionOf(snap)
	if err != nil {
		return err
	}
	var sent int64
	err = s.cfg.Journal.Replace(ctx, at.mark, func(yield func([]byte, error) bool) {
		var chain txstate.Mark
		send := func(body []byte) bool {
			var record []byte
			record, chain = pebblestate.SealRecord(chain, 0, body)
			sent += int64(len(record))
			return yield(record, nil)
		}
		if !send(header{at, db.Shards()}.encode()) {
			return
		}
		for p := (page{more: true}); p.more; {
			var err error
			if p, err = (dump{snap: snap, shards: db.Shards()}).page(ctx, p.next); err != nil {
				yield(nil, err)
				return
			}
			if !send(p.encode()) {
				return
			}
		}
	})
	if err == nil {
		s.image = at.mark.Offset
		s.imageBytes = sent
		s.imaged = time.Now()
	}
	return err
}

// Close closes the local database, and empties it if a read has found it corrupt. All calls except Serve must have
// returned.
func (s *Share) Close() error {
	s.history.clear(true)
	s.files.Close()
	db := s.DB()
	now := make(chan struct{})
	close(now) // the slot's next owner is waiting, so compactions are abandoned
	err := db.CloseBy(now)
	if batch.CodeOf(db.Err()) != batch.CodeStoreDamaged {
		return err
	}
	empty, err := pebblestate.CreatePart(context.Background(), s.cfg.Store)
	if err != nil {
		return err
	}
	return empty.Close()
}

func internalError(format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeInternal, "share", fmt.Errorf(format, args...), "")
}

func unavailable(format string, args ...any) error {
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "read", fmt.Errorf(format, args...), "try again")
}

// statesOf returns the sorted names of a snapshot's states.
func statesOf(snap *pebblestate.Snapshot) ([]string, error) {
	schemas, err := snap.Schemas()
	names := make([]string, len(schemas))
	for i := range schemas {
		names[i] = schemas[i].Name
	}
	return names, err
}
