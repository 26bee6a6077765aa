package exec

import (
	"cmp"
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
	Stages []StageTotals
	// Worked has the time that each stage has taken on all threads together. In a cluster, the time of an exchange is
	// how long the master has waited for it.
	Worked []time.Duration
	Writes map[string]int64 // by state
	Output map[string]int64 // by sink
}

// StageTotals is the part of a Profile for one source, exchange or persist, with the steps that follow it.
type StageTotals struct {
	// Took is elapsed time. Sources run concurrently, so the time of the source stage is divided among them in
	// proportion to the time that their tasks took.
	Took    time.Duration
	Records int64 // the records that a source has read
	Reads   int64 // the number of state reads: see compute.Span
	// Edges has what the stage has sent to exchanges and persists, and Output what it has sent to sinks.
	Edges, Output               Edges
	Emitted, Filtered, Rejected int64 // see plan.TaskContext
}

// Edge counts what a stage has sent to one destination.
type Edge struct {
	// To is an index in Plan.Exchanges followed by Plan.Persists, or in Plan.Sinks.
	To int
	// Combined counts the deltas of an exchange, the groups of rows of a persist, or the records of a sink.
	Combined int64
	// Rows and Retractions are the counts before combining. They are zero for a sink.
	Rows, Retractions int64
}

// Edges is sorted by Edge.To. It omits the destinations that have received nothing, which in a large plan are nearly all.
type Edges []Edge

func (all Edges) search(to int) (int, bool) {
	return slices.BinarySearchFunc(all, to, func(e Edge, to int) int { return cmp.Compare(e.To, to) })
}

// To returns the counts for a destination.
func (all Edges) To(to int) Edge {
	if i, found := all.search(to); found {
		return all[i]
	}
	return Edge{To: to}
}

func (all *Edges) add(more Edge) {
	if more == (Edge{To: more.To}) {
		return
	}
	i, found := all.search(more.To)
	if !found {
		*all = slices.Insert(*all, i, more)
		return
	}
	e := &(*all)[i]
	e.Combined += more.Combined
	e.Rows += more.Rows
	e.Retractions += more.Retractions
}

// NewProfile returns an empty profile.
func NewProfile(p *plan.Plan) Profile {
	stages := len(p.Sources) + len(p.Exchanges) + len(p.Persists)
	return Profile{
		Plan: p, Stages: make([]StageTotals, stages), Worked: make([]time.Duration, stages),
		Writes: map[string]int64{}, Output: map[string]int64{},
	}
}

// profiler keeps a Profile. It is safe for concurrent use.
//
// The console takes a copy every second, and keeps many. So the copies share the edges of a stage until a batch runs it.
type profiler struct {
	mu     sync.Mutex // guards the fields below; a leaf
	total  Profile
	owned  []bool   // for each of total.Stages, whether no copy shares its edges
	copied *Profile // the last result of Totals, until the next batch
}

// newProfiler returns a profiler that has counted no batch.
func newProfiler(p *plan.Plan) *profiler {
	total := NewProfile(p)
	return &profiler{total: total, owned: make([]bool, len(total.Stages))}
}

// Totals returns the profile so far. Its lists and maps must not be modified.
func (pr *profiler) Totals() Profile {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if pr.copied != nil {
		return *pr.copied
	}
	p := pr.total
	p.Stages = slices.Clone(p.Stages)
	p.Writes = maps.Clone(p.Writes)
	p.Output = maps.Clone(p.Output)
	p.Worked = slices.Clone(p.Worked)
	clear(pr.owned)
	pr.copied = &p
	return p
}

// stage returns the totals of a stage, to add to them. The caller holds pr.mu.
func (pr *profiler) stage(i int) *StageTotals {
	s := &pr.total.Stages[i]
	if !pr.owned[i] {
		s.Edges = slices.Clone(s.Edges)
		s.Output = slices.Clone(s.Output)
		pr.owned[i] = true
	}
	return s
}

// Add counts a committed batch.
func (pr *profiler) Add(p *compute.Program, res *compute.Result, e *txstate.Entry) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	pr.copied = nil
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
		if all := p.Plan().Exchanges; sp.Stage < len(all) && all[sp.Stage].OfSink != nil {
			continue // see addDeltas
		}
		for _, task := range res.Tasks[sp.First:][:sp.Tasks] {
			s.addOutput(p, task)
		}
	}
}

// addDeltas counts the deltas for an exchange. Those that are only sorted for a sink count as output.
func (s *StageTotals) addDeltas(p *plan.Plan, exchange, deltas int) {
	if sink := p.Exchanges[exchange].OfSink; sink != nil {
		s.Output.add(Edge{To: *sink, Combined: int64(deltas)})
	} else {
		s.Edges.add(Edge{To: exchange, Combined: int64(deltas)})
	}
}

func (s *StageTotals) addOutput(p *compute.Program, t compute.Task) {
	s.Emitted = s.Emitted + t.Rows.Emitted
	s.Filtered = s.Filtered + t.Filtered
	s.Rejected = s.Rejected + t.CountRejected()
	for _, sent := range t.Rows.Sent {
		if !plan.CountsMisses(sent) {
			s.Edges.add(Edge{To: sent.To, Rows: sent.Rows, Retractions: sent.Retractions})
		}
	}
	for _, d := range t.Deltas {
		s.addDeltas(p.Plan(), d.To, d.Len())
	}
	for i, f := range t.Feeds {
		s.addDeltas(p.Plan(), i, f.Deltas)
	}
	for i := range t.Sinks {
		s.Output.add(Edge{To: i, Combined: t.RecordsFor(i)})
	}
	for i, rows := range t.Persist {
		if rows != nil {
			s.Edges.add(Edge{To: len(p.Plan().Exchanges) + i, Combined: 1})
		}
	}
	if t.CountRejected() == 0 || p.Plan().DeadLetters == nil {
		return
	}
	dead := slices.IndexFunc(p.Plan().Sinks, func(k *plan.Sink) bool { return k.Name == plan.DeadLettersSink })
	for _, r := range t.AllRejected {
		if p.IsDeadLetter(r, t.Policy) {
			s.Output.add(Edge{To: dead, Combined: 1})
		}
	}
}
