package compute

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
)

// earlyRun is an exchange that a lookahead has started before its turn. Until then it uses one goroutine, and its time
// does not count towards the timeout of a view.
//
// It is accepted when its turn comes, and from then on has the limits and the errors of any exchange. If it has run out
// of trial memory or has panicked before that, it is discarded instead.
type earlyRun struct {
	stages      *Stages
	step        Step // has its own output and trial space, and only the tasks with deltas for the exchange
	resumeClock func()
	ended       bool
	done        chan struct{}

	deciding  sync.Mutex // held while one of the next two is set; taken before the lock of the space
	accepted  atomic.Bool
	discarded bool

	// These are valid once the run has ended.
	tasks  []Task
	peeked []plan.Peeked
	err    error
	took   time.Duration
}

// newEarlyRun returns a run without input for an exchange after the current one.
func (s *Stages) newEarlyRun(ctx context.Context, current *Step, exchange int) *earlyRun {
	r := &earlyRun{
		stages:      s,
		resumeClock: effort.StopClock(ctx, len(s.plan.Sources)+exchange),
		done:        make(chan struct{}),
	}
	job := *current.Job
	job.Space = job.Space.Trial()
	job.early = r
	out := s.newStateOutput(&job, current.prior, current.out.times)
	r.step = Step{Bounds: Bounds{Number: exchange}, Job: &job, prior: current.prior, out: out}
	return r
}

// follow adds the output of earlier exchanges to the input. The calls come in task order.
func (r *earlyRun) follow(tasks []Task, overlays Overlays) {
	for i := range tasks {
		if tasks[i].Deltas.For(r.step.Number) != nil {
			r.step.Tasks = append(r.step.Tasks, tasks[i])
		}
	}
	maps.Copy(r.step.out.Overlays, overlays)
}

// try runs the exchange, and discards the run if it must be repeated.
func (r *earlyRun) try(ctx context.Context) {
	returned := false
	defer func() {
		mustRepeat := !returned || r.step.Job.Space.IsRefusedTrial()
		if mustRepeat && r.discard() {
			// If the trial space refuses memory, spilled rows become unreadable, so a panic need not be a bug. A real
			// bug panics again when the exchange is repeated in its turn.
			_ = recover()
		}
	}()
	r.compute(ctx)
	returned = true
}

// discard gives the run up, unless it has been accepted, and reports whether it did.
func (r *earlyRun) discard() bool {
	r.deciding.Lock()
	defer r.deciding.Unlock()
	if r.accepted.Load() {
		return false
	}
	r.discarded = true
	r.step.Job.Space.DiscardTrial()
	return true
}

// accept makes this run count as the exchange's regular run, and returns true. It returns false if the run must be
// repeated.
func (r *earlyRun) accept() bool {
	r.deciding.Lock()
	defer r.deciding.Unlock()
	if r.discarded || !r.step.Job.Space.AcceptTrial() {
		return false
	}
	r.accepted.Store(true)
	return true
}

// compute runs the exchange.
func (r *earlyRun) compute(ctx context.Context) {
	s, space := r.stages, r.step.Job.Space
	began := s.cfg.Now()
	step := s.StepAhead(&r.step, r.step.Number, r.step.Tasks)
	var tasks []Task
	err := step.out.meter.Run(ctx, len(s.plan.Sources)+step.Number, ownWrites{space}, func() (err error) {
		tasks, err = s.RunExchange(ctx, &step)
		return err
	})
	r.took = s.cfg.Now().Sub(began)
	if r.err = cmp.Or(space.Err(), err); r.err != nil {
		return
	}
	r.tasks = tasks
	own := Overlays{}
	for _, set := range step.out.Sets {
		if o := step.out.Overlays[set.State]; o != nil {
			own[set.State] = o
		}
	}
	step.out.Overlays = own
}

func (r *earlyRun) hasSucceeded() bool { return r.ended && !r.discarded && r.err == nil }

// awaitsTurn reports whether the run has not been accepted. It is false for nil.
func (r *earlyRun) awaitsTurn() bool { return r != nil && !r.accepted.Load() }

// finishInTurn has the effect of Stages.RunExchange. It waits for the run, and adds its writes to the batch or repeats it.
func (r *earlyRun) finishInTurn(ctx context.Context, turn *Step) ([]Task, error) {
	s := r.stages
	e := s.plan.Exchanges[turn.Number]
	began := s.cfg.Now()
	accepted := r.accept()
	r.resumeClock()
	<-r.done
	if !accepted {
		effort.Restart(ctx, len(s.plan.Sources)+turn.Number, ownWrites{turn.Job.Space})
		return s.RunExchange(ctx, turn)
	}
	if len(deltasFor(turn.Tasks, turn.Number)) != len(r.step.Tasks) {
		panic("exec: exchange " + e.Name + " has deltas from one that is not upstream of it")
	}
	turn.Job.Peeks.Show(r.peeked)
	if r.err != nil {
		return nil, r.err
	}
	turn.out.adopt(e, r.step.out)
	turn.out.helped += max(r.took-s.cfg.Now().Sub(began), 0)
	return r.tasks, nil
}

// adopt adds the output of one exchange, except for its tasks.
func (out *stateOutput) adopt(e *plan.Exchange, from *stateOutput) {
	out.Sets = append(out.Sets, from.Sets...)
	out.maps.add(from.maps...)
	maps.Copy(out.Overlays, from.Overlays)
	if out.Expired == nil {
		out.Expired = from.Expired
	} else {
		maps.Copy(out.Expired, from.Expired)
	}
	for shard, writes := range from.timers {
		out.timers.adopt(len(from.timers), shard, writes)
	}
	out.timerRuns = append(out.timerRuns, from.timerRuns...)
	if e.Process() != nil {
		name := e.OwnState().Schema.Name
		wake, _ := from.wakes.Of(name)
		out.wakes.Set(name, wake)
	}
	out.reads += from.reads
	out.helped += from.helped
}

// ownWrites is the effort.Disk of an exchange. It leaves out what other exchanges spill at the same time.
type ownWrites struct{ space *spill.Space }

// Written implements effort.Disk.
func (w ownWrites) Written() int64 { return w.space.WrittenDirectly() }
