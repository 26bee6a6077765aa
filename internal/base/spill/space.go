// Package spill keeps the buffers of batches within a memory budget, by moving their content to temporary files.
//
// A [Pool] is the budget of all batches in flight, and a [Space] is one batch's part of it, with its files. Each buffer
// reports its size to an [Account], which says when the buffer must be written out as a [Run]. That depends on the limit
// and on timing, so a buffer must give the same result whenever, and however often, it is spilled.
//
// A space remembers its first failure, and writers discard their input after it. The owner of the space must therefore
// check [Space.Err] before it uses a result. README.md describes the users of this package.
package spill

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Limits bound the buffers of batches, in bytes. The zero value means no limit.
type Limits struct {
	// Budget is how much the buffers of all batches in flight may hold before they spill.
	Budget int64
	// Ceiling is how much one batch may hold in buffers that cannot spill. Beyond it the batch is refused. Zero means any
	// amount.
	Ceiling int64
	// Index is how much the indexes of one space's runs may take. Beyond it the batch is refused. Zero means any amount.
	Index int64
}

// Pool is the memory budget of one executor. A nil Pool has no limit. It is safe for concurrent use.
type Pool struct {
	limits Limits
	procs  int
	piece  int
	create func() (File, error)
	held   *atomic.Int64 // see Sharing

	mu     sync.Mutex // guards spaces; no other lock is taken under it
	spaces map[*Space]bool
}

const (
	// piecesPerProc determines Space.Piece: the budget is divided into this many pieces for each concurrent task. A
	// buffer may grow to one piece even if the budget is exhausted.
	piecesPerProc = 16
	maxPiece      = 8 << 20
)

// NewPool returns a pool for up to procs tasks at once, or nil if there is no budget. create opens a new file,
// and may be called by all of those tasks at once.
func NewPool(l Limits, procs int, create func() (File, error)) *Pool {
	if l.Budget == 0 {
		return nil
	}
	piece := min(max(l.Budget/int64(piecesPerProc*procs), 1), maxPiece)
	return &Pool{limits: l, procs: procs, piece: int(piece), create: create, held: new(atomic.Int64), spaces: map[*Space]bool{}}
}

// Sharing returns a pool that shares the budget of p, but has its own files and is closed by itself.
func (p *Pool) Sharing(create func() (File, error)) *Pool {
	if p == nil {
		return nil
	}
	return &Pool{limits: p.limits, procs: p.procs, piece: p.piece, create: create, held: p.held, spaces: map[*Space]bool{}}
}

// Held returns the bytes that the spaces have in memory.
func (p *Pool) Held() int64 { return p.held.Load() }

// NewSpace returns an empty space. It creates no file until something spills.
func (p *Pool) NewSpace() *Space { return p.NewSpaceIn(nil) }

// NewSpaceIn is NewSpace for one of several parts of a batch, which fail and end independently. Limits.Ceiling applies to
// the sum of all spaces whose group is equal and not nil.
func (p *Pool) NewSpaceIn(group any) *Space {
	if p == nil {
		return nil
	}
	s := &Space{storage: &storage{pool: p, group: group, pinned: new(atomic.Int64)}}
	p.mu.Lock()
	defer p.mu.Unlock()
	for other := range p.spaces { // order: all of a group have the same counter
		if group != nil && other.group == group {
			s.pinned = other.pinned
			break
		}
	}
	p.spaces[s] = true
	return s
}

// Close closes the spaces that are still open.
func (p *Pool) Close() {
	if p == nil {
		return
	}
	p.mu.Lock()
	open := slices.Collect(maps.Keys(p.spaces)) // order: they are independent
	p.mu.Unlock()
	for _, s := range open {
		s.Close()
	}
}

// Space holds what one computation of a batch has in memory and on disk. A nil Space has no limit, and nothing spills
// to it. It is safe for concurrent use.
type Space struct {
	*storage
	trial   *trial       // nil unless Trial has returned the space
	spilled atomic.Int64 // see WrittenDirectly
}

// storage is what a space shares with its trials.
type storage struct {
	pool    *Pool
	group   any
	pinned  *atomic.Int64 // the bytes that all spaces of the group have pinned
	failure atomic.Pointer[error]

	mu            sync.Mutex // guards the next three fields; no other lock is taken under it
	held          int64
	pinnedOnTrial int64 // the bytes that unfinished trials have pinned; not part of pinned
	closed        bool

	files [MaxFiles]file
	size  atomic.Int64 // of all files

	indexBytes atomic.Int64 // of the runs that have not been freed
}

// Piece is the size in bytes of a buffer that is worth spilling, and of the pieces in which spilled data is processed.
func (s *Space) Piece() int {
	if s == nil {
		return math.MaxInt
	}
	return s.pool.piece
}

// Written returns the number of bytes that have been spilled.
func (s *Space) Written() int64 {
	if s == nil {
		return 0
	}
	return s.size.Load()
}

// Err returns the first failure: a refusal, an error of the file, or the cause of Cancel.
func (s *Space) Err() error {
	if s == nil {
		return nil
	}
	if err := s.failure.Load(); err != nil {
		return *err
	}
	if s.trial != nil && s.trial.refused.Load() {
		return errTrialTooLarge
	}
	return nil
}

// fail notes a failure, and returns the first one.
func (s *Space) fail(err error) error {
	if errors.Is(err, errTrialTooLarge) {
		return err
	}
	if _, ok := errors.AsType[*batch.Error](err); !ok {
		err = batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "spill",
			fmt.Errorf("the batch does not fit in memory, and its temporary file fails: %w", err),
			"check the device of the data directory and start again: no committed batch is lost")
	}
	s.failure.CompareAndSwap(nil, &err)
	return s.Err()
}

// Cancel makes all further reads and writes fail with a cause, unless the space has failed already.
func (s *Space) Cancel(cause error) {
	if s != nil {
		s.failure.CompareAndSwap(nil, &cause)
	}
}

var errClosed = errors.New("the batch has ended")

// Close returns the space's memory to the pool and removes its files. Its runs can no longer be read.
func (s *Space) Close() {
	if s == nil {
		return
	}
	s.mu.Lock()
	s.pool.held.Add(-s.held)
	s.held, s.closed = 0, true
	s.mu.Unlock()

	s.pool.mu.Lock()
	delete(s.pool.spaces, s)
	s.pool.mu.Unlock()

	s.closeFiles()
}

// hold changes what the space holds, and reports whether the pool is then over its budget.
func (s *Space) hold(n, pinned int64) (over bool, allPinned int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false, 0
	}
	s.held += n
	over = s.pool.held.Add(n) > s.pool.limits.Budget
	if s.trial != nil && !s.trial.ended {
		s.holdOnTrial(n, pinned)
		return over, 0
	}
	return over, s.pinned.Add(pinned)
}

// Account tracks the size of one buffer, through either Over and Keep, or Pin. The zero value has no limit. It is for one goroutine at a time.
type Account struct {
	space        *Space
	held, pinned int
	allowed      int // the size up to which the buffer need not report
}

// A buffer below a small fraction of a piece is not accounted for, so that the tasks of small batches take no lock.
const (
	unaccountedShare = 512
	maxUnaccounted   = 4 << 10
)

// Account returns an account that holds nothing.
func (s *Space) Account() Account {
	if s == nil {
		return Account{allowed: math.MaxInt}
	}
	return Account{space: s, allowed: s.unaccounted()}
}

func (s *Space) unaccounted() int { return min(s.Piece()/unaccountedShare, maxUnaccounted) }

// Space returns the space of the account.
func (a *Account) Space() *Space { return a.space }

// Allowed returns the size up to which the buffer may grow without a further check.
func (a *Account) Allowed() int { return a.allowed }

// Over notes that a buffer has grown to size bytes, and reports whether it must spill. A buffer may always grow to
// Space.Piece. It is cheap enough to be called for each row.
func (a *Account) Over(size int) bool { return size > a.allowed && a.space != nil && a.grow(size) }

// maxStep bounds how far an account reserves ahead, beyond a quarter of its size.
const maxStep = 16 << 10

func (a *Account) grow(size int) bool {
	piece := a.space.pool.piece
	return a.resize(size+size/4+min(piece/4, maxStep), 0) && size >= piece
}

func (a *Account) resize(held, pinned int) (over bool) {
	over, _ = a.space.hold(int64(held-a.held), int64(pinned-a.pinned))
	a.held = held
	a.pinned = pinned
	a.allowed = max(held, a.space.unaccounted())
	return over
}

// Keep notes the final size of a buffer, and reports whether it may stay in memory until the space is closed.
func (a *Account) Keep(size int) bool {
	return a.space == nil || a.held == 0 && size <= a.allowed || !a.resize(size, 0)
}

// Release notes that the buffer is empty.
func (a *Account) Release() {
	if a.held > 0 {
		a.resize(0, 0)
	}
}

// Pin notes that a buffer that cannot spill has grown to size bytes, or is about to. It refuses the batch if all such
// buffers exceed Limits.Ceiling. what names the content of the buffer. It is cheap enough to be called for each row.
func (a *Account) Pin(size int, what *Content) error {
	if size <= a.allowed || a.space == nil {
		return nil
	}
	return a.pin(size, what)
}

// PinDeferred is Pin for a caller that cannot return an error. Space.Err reports the refusal to whoever checks it next.
func (a *Account) PinDeferred(size int, what *Content) { _ = a.Pin(size, what) }

func (a *Account) pin(size int, what *Content) error {
	size += min(size/16+1<<10, 1<<20)
	_, all := a.space.hold(int64(size-a.held), int64(size-a.pinned))
	a.held = size
	a.pinned = size
	a.allowed = size
	if ceiling := a.space.pool.limits.Ceiling; ceiling > 0 && all > ceiling {
		return a.space.fail(what.Refusal(ceiling))
	}
	if a.space.trial != nil {
		return a.space.Err()
	}
	return nil
}

// Content describes data that must be in memory at once, for the error that refuses it.
type Content struct {
	Op     string        // the step or the sink
	Of     phrase.Phrase // the stream or the key that the data belongs to; may be nil
	What   string        // a noun phrase
	Remedy phrase.Phrase // what helps besides a higher limit; may be nil
}

// SmallerBatches is the remedy for content that grows with the number of records in a batch.
const SmallerBatches phrase.Plain = "lower batch.max_records"

// Refusal returns the error for content that exceeds a number of bytes.
func (c *Content) Refusal(limit int64) error {
	remedy := phrase.Of("raise memory_limit")
	if c.Remedy != nil {
		remedy = phrase.Of("%s, or %s", remedy, c.Remedy)
	}
	err := fmt.Errorf("%s cannot be processed in pieces, and would take more than the %d MiB that the memory limit allows for that",
		c.What, limit>>20)
	if c.Of != nil {
		err = phrase.Errorf("%s: %w", c.Of, err)
	}
	return phrase.NewError(batch.Permanent, batch.CodeBatchTooLarge, c.Op, err, remedy)
}

// Ceiling returns Limits.Ceiling.
func (s *Space) Ceiling() int64 {
	if s == nil {
		return 0
	}
	return s.pool.limits.Ceiling
}

// Quarter returns a quarter of the budget. It is the limit for a buffer that has no Account because a batch uses only
// one such buffer at a time. Slots and other parts of a batch that each have one at the same time must divide it.
func (s *Space) Quarter() int {
	if s == nil {
		return math.MaxInt
	}
	return int(s.pool.limits.Budget/4) + 1
}
