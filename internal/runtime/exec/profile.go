package exec

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// Profile sums up the time and the rows of committed batches. No result depends on it.
type Profile struct {
	Plan                              *plan.Plan
	Batches, Records, Bytes, Rejected int64
	Took                              txstate.Durations
	// Stages are as Plan.Sources, then Plan.Exchanges, then Plan.Persists.
	Stages []StageProfile
	Writes map[string]int64 // by state
	Output map[string]int64 // by sink
}

// StageProfile is the part of a Profile for one source, exchange or persist, with the steps that follow it.
type StageProfile struct {
	// Took is elapsed time. Sources run concurrently, so they share their stage's time in proportion to their tasks'.
	Took    time.Duration
	Records int64 // that a source has read
	Reads   int64 // of keys: see compute.Span
	// What the stage has sent: deltas as Plan.Exchanges, records as Plan.Sinks, and groups of rows as Plan.Persists.
	Deltas, Output, Persisted []int64
	// Sent is what the stage has sent before it was combined, as Plan.Exchanges and then Plan.Persists.
	Sent                        []plan.SentRows
	Emitted, Filtered, Rejected int64 // see plan.TaskContext
}

// NewProfile returns the profile of no batches.
func NewProfile(p *plan.Plan) Profile {
	stages := make([]StageProfile, len(p.Sources)+len(p.Exchanges)+len(p.Persists))
	for i := range stages {
		s := &stages[i]
		s.Deltas, s.Output = make([]int64, len(p.Exchanges)), make([]int64, len(p.Sinks))
		s.Persisted, s.Sent = make([]int64, len(p.Persists)), make([]plan.SentRows, len(p.Exchanges)+len(p.Persists))
	}
	return Profile{Plan: p, Stages: stages, Writes: map[string]int64{}, Output: map[string]int64{}}
}

// profiler keeps a Profile. It is safe for concurrent use.
type profiler struct {
	mu    sync.Mutex // guards total; a leaf
	total Profile
}

// newProfiler returns a profiler that has counted no batch.
func newProfiler(p *plan.Plan) *profiler { return &profiler{total: NewProfile(p)} }

// Totals returns a copy of the profile.
func (pr *profiler) Totals() Profile {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	p := pr.total
	p.Stages, p.Writes, p.Output = slices.Clone(p.Stages), maps.Clone(p.Writes), maps.Clone(p.Output)
	for i := range p.Stages {
		s := &p.Stages[i]
		s.Deltas, s.Output, s.Persisted = slices.Clone(s.Deltas), slices.Clone(s.Output), slices.Clone(s.Persisted)
		s.Sent = slices.Clone(s.Sent)
	}
	return p
}

// Add counts a committed batch.
func (pr *profiler) Add(p *compute.Program, res *compute.Result, e *txstate.Entry) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	t := &pr.total
	t.Batches++
	t.Records += e.Counts.Read
	t.Rejected += e.Counts.Rejected + e.Counts.Late + e.Counts.Future
	t.Took.Plan += e.Took.Plan
	t.Took.Read += e.Took.Read
	t.Took.Process += e.Took.Process
	t.Took.Commit += e.Took.Commit
	for _, s := range res.Sets { // the entry lacks the private states
		t.Writes[s.State] += s.Writes
	}
	for _, s := range e.Sinks {
		t.Output[s.Sink] += s.Records
	}
	var reading time.Duration
	for _, task := range res.SourceTasks() {
		reading += task.Took
	}
	for i, task := range res.SourceTasks() {
		s := &t.Stages[p.SourceAt[res.Job.Ranges[i].Source]]
		s.Took += time.Duration(float64(e.Took.Read) * float64(task.Took) / float64(max(reading, 1)))
		s.Records += task.Input.Records
		t.Bytes += task.Input.Bytes
		s.addOutput(p, task)
	}
	for _, sp := range res.Spans {
		s := &t.Stages[len(p.Plan().Sources)+sp.Stage]
		s.Took += sp.Took
		s.Reads += sp.Reads
		for _, task := range res.Tasks[sp.First:][:sp.Tasks] {
			s.addOutput(p, task)
		}
	}
}

func (s *StageProfile) addOutput(p *compute.Program, t compute.Task) {
	s.Emitted, s.Filtered, s.Rejected = s.Emitted+t.Rows.Emitted, s.Filtered+t.Filtered, s.Rejected+int64(len(t.Rejected))
	for _, sent := range t.Rows.Sent {
		s.Sent[sent.To].Rows += sent.Rows
		s.Sent[sent.To].Retractions += sent.Retractions
	}
	for _, d := range t.Deltas {
		s.Deltas[d.To] += int64(d.Len())
	}
	for i, f := range t.Feeds {
		s.Deltas[i] += int64(f.Deltas)
	}
	for i := range t.Sinks {
		s.Output[i] += t.RecordsFor(i)
	}
	for i, rows := range t.Persist {
		if rows != nil {
			s.Persisted[i]++
		}
	}
	if len(t.Rejected) == 0 || p.Plan().DeadLetters == nil {
		return
	}
	dead := slices.IndexFunc(p.Plan().Sinks, func(k *plan.Sink) bool { return k.Name == plan.DeadLettersSink })
	for i := range t.Rejected {
		if p.IsDeadLetter(&t.Rejected[i], t.Policy) {
			s.Output[dead]++
		}
	}
}
