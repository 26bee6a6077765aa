package pgsource

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// Receiver implements receiver.Receiver.
type Receiver struct {
	db     Database
	env    receiver.Env
	tables []receiver.Table
	syncs  *syncs
	// forked says that it is a fork of another receiver, and forks counts its own that are open.
	forked bool
	forks  atomic.Int32
	// originals are the tables of the running pipeline. Those of a fork may be declared differently.
	originals []receiver.Table

	// Only Run uses these, with session.mu held if the session streams.
	warned      map[string]bool // by warning.text
	hasLoggedIn bool
	restarts    restarts
	adopting    map[string][]receiver.Adoption // what has been requested, by source
	copyFaults  map[string]copyFault           // by source
	lockedOut   time.Time                      // when a change of the publication has last waited for a lock in vain

	statusMu sync.Mutex // a leaf
	status   receiver.Status
	unread   []sample // of the log that has not been received, oldest first
}

// Status implements receiver.Receiver.
func (r *Receiver) Status() receiver.Status {
	r.statusMu.Lock()
	defer r.statusMu.Unlock()
	return r.status
}

func (r *Receiver) update(f func(*receiver.Status)) {
	r.statusMu.Lock()
	defer r.statusMu.Unlock()
	f(&r.status)
}

// session is one call of Run.
type session struct {
	*Receiver
	in     receiver.Inbox
	stream *conn          // for replication
	saved  receiver.Saved // as the session began
	// received is the position of the last checkpoint.
	received atomic.Uint64
	// suspended has the tables that the session neither copies nor follows, by source. Only prepare changes it.
	suspended map[string]receiver.Suspension
	// createdSlot says that prepare has created our slot.
	createdSlot bool
	// namesakeStamps has the stamps of the definitions that checkDrift has read. Nothing else uses it.
	namesakeStamps map[string]string

	// mu guards the fields below while the session streams, and is held during I/O.
	mu      sync.Mutex
	control *conn // for queries
	state   state
	stamp   string // see reviewIfChanged
	probe   string // the state's stampProbe, or empty if the state may have changed since
	ending  bool   // the state has changed in a way that only the next session follows

	// publishesOthers says that our publication may have tables that the pipeline no longer reads.
	publishesOthers bool

	compared *comparisons // nil until the first review, and in a fork
}

// errStartAgain ends a session so that the next one copies a table, or connects again.
var errStartAgain = errors.New("the session starts again")

// Run implements receiver.Receiver.
func (r *Receiver) Run(ctx context.Context, in receiver.Inbox) error {
	s := &session{Receiver: r, in: in}
	defer s.close()
	err := s.prepare(ctx)
	if err == nil {
		err = s.checkDrift(ctx)
	}
	if err == nil {
		err = s.load(ctx, s.state.Slot)
	}
	if err == nil {
		err = s.follow(ctx)
	}
	if errors.Is(err, errStartAgain) {
		return nil
	}
	return err
}

func (s *session) close() {
	s.stream.close()
	s.control.close()
	if s.control != nil && s.hasLoggedIn && !s.forked {
		leftDescriptions.Store(new(s.control.tables))
	}
}

func (s *session) position() pgoutput.LSN { return pgoutput.LSN(s.received.Load()) }

func (s *session) save(ctx context.Context) error {
	s.probe = ""
	s.update(func(st *receiver.Status) { st.Subscription = s.state.Slot })
	return s.in.Save(ctx, s.state.encode())
}

func (s *session) needsCopy(t receiver.Table) bool {
	return s.state.Tables[t.Source] == nil && !s.isSuspended(t)
}

// indexOf returns the index of a source's table, or -1.
func (r *Receiver) indexOf(source string) int {
	return slices.IndexFunc(r.tables, func(t receiver.Table) bool { return t.Source == source })
}

// prepare connects and checks everything. When it returns, the slot and the publication exist, and the state has
// exactly the tables that need no copy.
func (s *session) prepare(ctx context.Context) (err error) {
	saved := s.in.Saved()
	s.saved = saved
	if s.state, err = stateOf(saved); err != nil {
		return err
	}
	maps.DeleteFunc(s.state.Tables, func(source string, _ *tracked) bool { return s.indexOf(source) < 0 })
	maps.DeleteFunc(s.state.Faults, func(source string, _ receiver.Fault) bool { return s.indexOf(source) < 0 })
	maps.DeleteFunc(s.state.Assumed, func(source string, _ []string) bool { return s.indexOf(source) < 0 })
	s.received.Store(saved.Position)
	log, err := s.connect(ctx)
	if err != nil {
		return s.loginFailure(s.standbyFailure(err))
	}
	s.hasLoggedIn = true
	if err := s.checkTimeline(log); err != nil {
		return err
	}
	if left := leftDescriptions.Swap(nil); left != nil {
		s.control.tables = *left
	}
	s.control.storedExpressions = s.state.expressions()
	found, sameLog, err := s.checkContinuity(ctx, log)
	if err != nil {
		return err
	}
	s.warnOnce(s.state.senderWarnings(s.control.ParameterStatus("server_version")))
	s.state.Reconnects = true
	if s.control.probed, err = s.runProbe(ctx); err != nil {
		return err
	}
	cat, err := s.review(ctx)
	for errors.Is(err, errStartAgain) { // nothing has relied on the state yet
		s.ending = false
		cat, err = s.review(ctx)
	}
	if err != nil {
		return err
	}
	if err := s.suspend(ctx, saved.Serving); err != nil {
		return err
	}
	if err := s.takeSlots(ctx, found); err != nil {
		return err
	}
	if len(s.state.Tables) == 0 {
		err = s.startOver(ctx, found, log, sameLog)
		if err == nil {
			cat, err = s.review(ctx) // the publication may have another name now
		}
	} else {
		s.state.Timeline = log.timeline
		err = s.save(ctx)
	}
	if err == nil {
		err = s.publish(ctx, s.withoutFaulty(cat))
	}
	if err != nil || s.state.Started {
		return err
	}
	return s.createSlot(ctx)
}

func (s *session) connect(ctx context.Context) (log serverLog, err error) {
	if s.control, err = s.db.connect(ctx, forQueries); err != nil {
		return log, err
	}
	if err := checkServer(ctx, s.control); err != nil {
		return log, err
	}
	if s.stream, err = s.db.connect(ctx, forReplication); err != nil {
		return log, err
	}
	return identify(ctx, s.stream)
}

// loginFailure makes a refused login permanent if none has succeeded in this run. A later one is retried,
// because the password may be in the middle of a rotation, and the views stay readable meanwhile.
func (s *session) loginFailure(err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || s.hasLoggedIn || !strings.HasPrefix(sqlState(err), loginRefusedClass) {
		return err
	}
	return batch.NewError(batch.Permanent, e.Code, e.Op, e.Err, e.Remedy)
}

// checkContinuity checks that the server and the slot continue where we are. It returns the slot that has our name, or
// nil, and whether the log is the one that we have read.
//
// A gap is not saved. It is found again as long as it exists, and it may be due to a wrong address.
func (s *session) checkContinuity(ctx context.Context, log serverLog) (found *slot, sameLog bool, err error) {
	if found, err = readSlot(ctx, s.control, s.state.Slot); err != nil || !s.state.Started {
		return found, true, err
	}
	cause, err := logGap(ctx, s.stream, &s.state, log, max(s.position(), s.state.lastPoint()))
	if err != nil {
		return nil, false, err
	}
	sameLog = log.system == s.state.System
	if cause == "" {
		cause = s.state.slotGap(found, s.position())
	}
	// Tables that are only suspended have not been given up by anyone.
	awaitsPerson := s.db.Follow && s.saved.Serving && !s.saved.Requested
	switch {
	case cause == "":
		s.state.Hosts = s.db.hosts()
		s.update(func(st *receiver.Status) { st.Subscription = s.state.Slot })
		s.measure(found, time.Now())
	case len(s.state.Tables) == 0 && !awaitsPerson:
	case s.db.healsOn(&s.state, log):
		s.env.Logger.Warn("changes may have been missed, so all tables are copied again", "cause", cause)
		for _, t := range s.tables {
			s.state.untrack(t.Source, cause)
		}
	default:
		err = missed(cause, nil)
	}
	return found, sameLog, err
}

// missed is the error for changes that may have been missed, of the given sources or else of all.
func missed(cause string, sources []string) error {
	return phrase.NewError(batch.Permanent, batch.CodeChangesMissed, "postgres", errors.New("changes may have been missed: "+cause),
		phrase.Of("copy the rows again %s, or set on_gap to resync for the connection to have that done automatically",
			cmdline.Resync.For(sources...).By()))
}
