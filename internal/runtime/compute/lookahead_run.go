package compute

import (
	"cmp"
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
)

// earlyRun is an exchange that a lookahead has started before its turn. Until then it uses one goroutine, and its time
// does not count towards the timeout of a view.
type earlyRun struct {
	stages      *Stages
	step        Step // with an output and a trial space of its own, and only the tasks that have deltas for it
	inTurn      atomic.Bool
	resumeClock func()
	ended       bool
	done        chan struct{}

	// These are valid once it has ended.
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
		space.EndTrial(false)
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

func (r *earlyRun) hasSucceeded() bool { return r.ended && r.err == nil }

// awaitsTurn reports whether the batch is still at an earlier exchange. It is false for nil.
func (r *earlyRun) awaitsTurn() bool { return r != nil && !r.inTurn.Load() }

// finishInTurn waits for the run, and adds its writes to the batch. It returns false if the run has failed.
func (r *earlyRun) finishInTurn(turn *Step) bool {
	s := r.stages
	e := s.plan.Exchanges[turn.Number]
	began := s.cfg.Now()
	r.inTurn.Store(true)
	r.resumeClock()
	<-r.done
	if r.err != nil {
		return false
	}
	if len(deltasFor(turn.Tasks, turn.Number)) != len(r.step.Tasks) {
		panic("exec: exchange " + e.Name + " has deltas from one that is not upstream of it")
	}
	r.step.Job.Space.EndTrial(true)
	turn.Job.Peeks.Show(r.peeked)
	turn.out.adopt(e, r.step.out)
	turn.out.helped += max(r.took-s.cfg.Now().Sub(began), 0)
	return true
}

// adopt adds the output of one exchange, except for its tasks.
func (out *stateOutput) adopt(e *plan.Exchange, from *stateOutput) {
	out.Sets = append(out.Sets, from.Sets...)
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
