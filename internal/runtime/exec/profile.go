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
	// Stages has an element for each of Plan.Sources, then of Plan.Exchanges, then of Plan.Persists.
	Stages []StageProfile
	// Worked has the time that each stage has taken on all threads together. In a cluster, the time of an exchange is
	// how long the master has waited for it.
	Worked []time.Duration
	Writes map[string]int64 // by state
	Output map[string]int64 // by sink
}

// StageProfile is the part of a Profile for one source, exchange or persist, with the steps that follow it.
type StageProfile struct {
	// Took is elapsed time. Sources run concurrently, so the time of the source stage is divided among them in
	// proportion to the time that their tasks took.
	Took    time.Duration
	Records int64 // the records that a source has read
	Reads   int64 // the number of state reads: see compute.Span
	// These count what the stage has sent: deltas for each of Plan.Exchanges, records for each of Plan.Sinks, and
	// groups of rows for each of Plan.Persists.
	Deltas, Output, Persisted []int64
	// Sent counts the rows that the stage has sent, before they were combined. It has an element for each of
	// Plan.Exchanges and then of Plan.Persists.
	Sent                        []plan.SentRows
	Emitted, Filtered, Rejected int64 // see plan.TaskContext
}

// NewProfile returns an empty profile. Its stages share their lists, which must not be modified.
func NewProfile(p *plan.Plan) Profile {
	none := StageProfile{
		Deltas: make([]int64, len(p.Exchanges)), Output: make([]int64, len(p.Sinks)), Persisted: make([]int64, len(p.Persists)),
		Sent: make([]plan.SentRows, len(p.Exchanges)+len(p.Persists)),
	}
	stages := slices.Repeat([]StageProfile{none}, len(p.Sources)+len(p.Exchanges)+len(p.Persists))
	return Profile{
		Plan: p, Stages: stages, Worked: make([]time.Duration, len(stages)),
		Writes: map[string]int64{}, Output: map[string]int64{},
	}
}

// Clone returns a copy that shares no list with s.
func (s StageProfile) Clone() StageProfile {
	s.Deltas = slices.Clone(s.Deltas)
	s.Output = slices.Clone(s.Output)
	s.Persisted = slices.Clone(s.Persisted)
	s.Sent = slices.Clone(s.Sent)
	return s
}

// profiler keeps a Profile. It is safe for concurrent use.
//
// The lists of all stages together grow with the square of the plan, and the console keeps many profiles. So the copies
// share the lists of a stage until a batch runs it.
type profiler struct {
	mu    sync.Mutex // guards the fields below; a leaf
	total Profile
	owned []bool // for each of total.Stages, whether no copy shares its lists
}

// newProfiler returns a profiler that has counted no batch.
func newProfiler(p *plan.Plan) *profiler {
	total := NewProfile(p)
	return &profiler{total: total, owned: make([]bool, len(total.Stages))}
}

// Totals returns the profile so far. The lists of its stages must not be modified.
func (pr *profiler) Totals() Profile {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	p := pr.total
	p.Stages = slices.Clone(p.Stages)
	p.Writes = maps.Clone(p.Writes)
	p.Output = maps.Clone(p.Output)
	p.Worked = slices.Clone(p.Worked)
	clear(pr.owned)
	return p
}

// stage returns the totals of a stage, to add to them. The caller holds pr.mu.
func (pr *profiler) stage(i int) *StageProfile {
	s := &pr.total.Stages[i]
	if !pr.owned[i] {
		*s, pr.owned[i] = s.Clone(), true
	}
	return s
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
		at := p.SourceAt[res.Job.Ranges[i].Source]
		t.Worked[at] += task.Took
		s := pr.stage(at)
		s.Took += time.Duration(float64(e.Took.Read) * float64(task.Took) / float64(max(reading, 1)))
		s.Records += task.Input.Records
		t.Bytes += task.Input.Bytes
		s.addOutput(p, task)
	}
	for _, sp := range res.Spans {
		at := len(p.Plan().Sources) + sp.Stage
		t.Worked[at] += sp.Took + sp.Helped
		s := pr.stage(at)
		s.Took += sp.Took
		s.Reads += sp.Reads
		for _, task := range res.Tasks[sp.First:][:sp.Tasks] {
			s.addOutput(p, task)
		}
	}
}

func (s *StageProfile) addOutput(p *compute.Program, t compute.Task) {
	s.Emitted = s.Emitted + t.Rows.Emitted
	s.Filtered = s.Filtered + t.Filtered
	s.Rejected = s.Rejected + int64(len(t.Rejected))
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
