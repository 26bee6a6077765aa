// Package reconcile is the one route by which a running pipeline changes (ADR 0063).
//
// The wanted version has four parts: the file, the views of its database, the types of its tables, and no suspended
// view. Each part lists how the running version differs from it, and knows how to apply those differences. One loop
// passes the lists to [lifecycle.Changes], and carries out its decisions. The [Host] does the fills and the switches.
package reconcile

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// How often the loop compares the versions when nothing wakes it. That does no I/O.
const (
	idlePoll = 250 * time.Millisecond
	busyPoll = 50 * time.Millisecond
)

var (
	// ErrStopped means that the term has ended before it could apply a change.
	ErrStopped = errors.New("the pipeline has stopped")
	// ErrStoreClosed means that a fill has lost its store.
	ErrStoreClosed = errors.New("the pipeline is stopping, or is reopening its store")

	errOvertaken = errors.New("another change goes first")
)

// Host is the term in which a pipeline runs. Its methods are safe for concurrent use.
type Host interface {
	// Running describes the running version. It does not block.
	Running() Running
	// Apply fills the new states, switches, and returns when batches run again. After an error, nothing has changed.
	// Calls do not overlap.
	Apply(context.Context, Step) (Result, error)
	// WithStoredTypes is definition.TypesOn for the pipeline's store.
	WithStoredTypes(context.Context, *plan.Plan) (*plan.Plan, error)
	// CatchUp blocks until the batches have read what the sources hold now.
	CatchUp(context.Context) error
	// ShowOutlook makes Controller.Outlook take effect for readers and sinks, if it has changed.
	ShowOutlook()
}

// Running is the running version at one moment.
type Running struct {
	Plan *plan.Plan
	Exec *exec.Executor // nil while the sources and sinks are closed
	// Opening says that they are being opened, and that this has not failed so far.
	Opening bool
	Paused  bool
	Phase   lifecycle.Phase // that of Host.Apply

	Slow        bool     // a batch spends a long time in its queries
	FailedViews []string // those that have a failing row
}

// Step asks for one switch.
type Step struct {
	Plan     *plan.Plan
	Healing  *migrate.Healing  // may be nil
	Progress func(text string) // may be nil
}

// Result describes a switch that has taken effect.
type Result struct {
	// The txid of its ledger entry; 0 if the pipeline computes the same as before, or has not committed yet.
	Txid    batch.Txid
	Changes []string // one line for each change
	// Stalled is why the new plan's sources or sinks could not be opened at the first attempt. The run keeps trying.
	Stalled error
	// Stopped says that the term has ended before the new plan could run.
	Stopped bool
}

// Controller moves the running version of a pipeline toward the wanted one. It is safe for concurrent use.
type Controller struct {
	log   hclog.Logger
	woken signal

	edits     editor
	imports   importer
	adoptions adopter
	healings  healer
}

// part is one part of the wanted version. Only the loop calls its methods.
type part interface {
	// changes lists how the running version differs from this part.
	changes(Running) []lifecycle.Change
	// attempt returns the work for some of the changes that it has just listed.
	attempt(Host, Running, []lifecycle.Change) work
}

// work is one attempt to apply some changes.
type work struct {
	// run has a goroutine of its own, and must not use what the loop owns.
	run func(context.Context) error
	// end is called by the loop with the result of run, or with errOvertaken, and with the time until any retry.
	end func(err error, pause time.Duration)
}

// signal wakes one goroutine. Signals that it has not received yet count as one.
type signal chan struct{}

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// New returns the controller of a run. hasStandbys says that other processes may read its store.
func New(log hclog.Logger, hasStandbys bool) *Controller {
	c := &Controller{log: log, woken: make(signal, 1)}
	c.imports = importer{log: log, hasStandbys: hasStandbys, views: newViewReader(c.woken)}
	c.edits = editor{imports: &c.imports, requests: make(chan *edit)}
	c.adoptions = adopter{log: log, woken: c.woken}
	c.healings = healer{log: log}
	return c
}

// Close frees the controller's connection. It waits for a reading of the database's views that is in progress.
func (c *Controller) Close() { c.imports.views.close() }

// Options say what one call of Serve does.
type Options struct {
	// Start is set if the term begins with the stored version, and wants another file.
	Start *Start
	// Bounded is for batches that end by themselves. Views are then neither imported nor healed.
	Bounded bool
}

// Serve applies changes until ctx ends, and returns when none is in progress. Calls must not overlap.
func (c *Controller) Serve(ctx context.Context, host Host, o Options) {
	l := &loop{Controller: c, host: host, ended: make(chan error)}
	l.parts = []part{&c.adoptions, &c.edits}
	if !o.Bounded {
		l.parts = []part{&c.adoptions, &c.imports, &c.edits, &c.healings}
		var following sync.WaitGroup
		defer following.Wait()
		following.Go(func() { c.imports.views.follow(ctx, host, c.log) })
	}
	c.edits.start = o.Start
	defer c.edits.answer(Result{}, ErrStopped)
	for ctx.Err() == nil {
		l.wait(ctx, l.decide(ctx))
	}
	if l.interrupt != nil {
		l.end(<-l.ended, true)
	}
}

// loop is the state of one call of Serve.
type loop struct {
	*Controller
	host    Host
	parts   []part
	machine lifecycle.Changes

	work        work
	interrupt   context.CancelFunc // nil unless work is running
	interrupted bool
	ended       chan error
}

// decide compares the two versions, and begins or interrupts an attempt. It returns the timer for the next comparison.
func (l *loop) decide(ctx context.Context) <-chan time.Time {
	l.host.ShowOutlook()
	running := l.host.Running()
	var all []lifecycle.Change
	owners := map[lifecycle.ChangeKind]part{}
	for _, p := range l.parts {
		for _, change := range p.changes(running) {
			all = append(all, change)
			owners[change.Kind] = p
		}
	}
	l.machine.Want(all)
	if l.interrupt == nil {
		if next := l.machine.Begin(time.Now()); next != nil {
			l.begin(ctx, owners[next[0].Kind].attempt(l.host, running, next))
		}
	} else if l.machine.Interrupts(time.Now(), running.Phase) {
		l.interrupted = true
		l.interrupt()
	}
	switch {
	case len(all) > 0:
		return time.After(busyPoll)
	case running.Plan.InSQL: // a batch may suspend a view
		return time.After(idlePoll)
	}
	return nil
}

func (l *loop) begin(ctx context.Context, w work) {
	ctx, l.interrupt = context.WithCancel(ctx)
	l.work = w
	l.interrupted = false
	go func() { l.ended <- w.run(ctx) }()
}

// wait returns when there may be something to decide.
func (l *loop) wait(ctx context.Context, timer <-chan time.Time) {
	select {
	case err := <-l.ended:
		l.end(err, l.interrupted || ctx.Err() != nil)
	case request := <-l.edits.next():
		l.edits.take(request)
	case <-l.woken:
	case <-timer:
	case <-ctx.Done():
	}
}

func (l *loop) end(err error, interrupted bool) {
	l.interrupt()
	l.interrupt = nil
	ending := lifecycle.Finished
	switch {
	case err == nil:
	case interrupted, errors.Is(err, errOvertaken):
		ending = lifecycle.Interrupted
		err = errOvertaken
	case isOutage(err):
		ending = lifecycle.Unreachable
	}
	l.work.end(err, l.machine.End(time.Now(), ending))
	l.work = work{} // it refers to the replaced plan
}

func isTransient(err error) bool {
	return batch.KindOf(err) != batch.Permanent || errors.Is(err, ErrStoreClosed)
}

// isOutage reports whether err is known to come from a server that is unavailable or does not answer.
func isOutage(err error) bool {
	e, ok := errors.AsType[*batch.Error](err)
	return ok && e.Kind == batch.Transient && (e.Code == batch.CodeUnavailable || e.Code == batch.CodeTimeout)
}
