package pool

import (
	"fmt"
	"runtime/debug"
	"slices"
)

// Job is one step of a computation.
type Job interface {
	// Prepare does the work that depends on no other job, in a goroutine of its own. It cannot be cancelled, so it must
	// be short.
	Prepare()
	// Finish does the rest in the goroutine of the queue's owner, after all earlier jobs have finished.
	Finish() error
}

// Queue prepares the steps of a serial computation in parallel, and finishes them in their order. One goroutine owns
// it, and must call Abandon in the end. A panic of Prepare reaches that goroutine in place of the job's Finish.
type Queue struct {
	// Limit is the number of jobs that Add may leave unfinished.
	Limit int

	started []*started // oldest first
}

type started struct {
	job     Job
	ended   chan struct{} // closed when Prepare has ended
	failure error         // set if Prepare has panicked or called runtime.Goexit
}

// Add starts a job, and finishes the oldest one if the queue is then over its limit. If that fails, the later jobs are
// abandoned.
func (q *Queue) Add(job Job) error {
	s := &started{job: job, ended: make(chan struct{})}
	q.started = append(q.started, s)
	go s.prepare()
	return q.shrinkTo(q.Limit)
}

// Drain finishes all jobs. If one fails, the later ones are abandoned.
func (q *Queue) Drain() error { return q.shrinkTo(0) }

// Abandon drops the unfinished jobs, once none of them is running.
func (q *Queue) Abandon() {
	for _, s := range q.started {
		<-s.ended
	}
	q.started = nil
}

func (q *Queue) shrinkTo(jobs int) error {
	for len(q.started) > jobs {
		oldest := q.started[0]
		q.started = slices.Delete(q.started, 0, 1)
		<-oldest.ended
		if oldest.failure != nil {
			panic(oldest.failure)
		}
		if err := oldest.job.Finish(); err != nil {
			q.Abandon()
			return err
		}
	}
	return nil
}

func (s *started) prepare() {
	defer close(s.ended)
	returned := false
	defer func() {
		if !returned { // after a panic, or runtime.Goexit
			s.failure = fmt.Errorf("%v\n%s", recover(), debug.Stack())
		}
	}()
	s.job.Prepare()
	returned = true
}
