package compute

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/plan"
)

// A database's table has one partition, and a copy or a transaction is one range of it, however large. Its task can
// therefore delegate chunks to other goroutines.

// delegatingTask is a plan.Task that can use several cores. No result depends on which chunks it delegates.
type delegatingTask interface {
	// Delegate returns a job whose Finish has the effect of Process for the chunk, or nil if Process must take it.
	// Earlier jobs need not have finished. The job does not refer to the chunk.
	Delegate(c *batch.Chunk) pool.Job
}

const (
	// minDelegatedRange is the minimum number of offsets in a range for which delegating is worth its setup cost.
	minDelegatedRange = 8192
	// jobsPerProc keeps the cores busy while the task itself spills.
	jobsPerProc = 4
	// jobBytes is about how much memory a job takes.
	jobBytes = 1 << 20
)

// jobsFor returns how many chunks of a range may be delegated at a time. No spill.Account tracks their memory, so the
// ranges of a batch share one limit, in proportion to their lengths.
func (s *Stages) jobsFor(j *Job, r batch.Range) int {
	own := r.End - r.Start
	if s.cfg.Procs == 1 || own < minDelegatedRange {
		return 0
	}
	var all int64
	for _, other := range j.Ranges {
		if s.plan.Sources[s.SourceAt[other.Source]].Received != nil {
			all += other.End - other.Start
		}
	}
	jobs := min(jobsPerProc*s.cfg.Procs, j.Space.Quarter()/jobBytes)
	return int(int64(jobs) * own / max(all, own))
}

// processOrDelegate passes the next chunk to a task, whose unfinished jobs are in the queue.
func processOrDelegate(task plan.Task, c *batch.Chunk, delegated *pool.Queue) error {
	if delegated.Limit > 0 {
		if job := task.(delegatingTask).Delegate(c); job != nil {
			return delegated.Add(job)
		}
	}
	if err := delegated.Drain(); err != nil {
		return err
	}
	return task.Process(c)
}
