package scripted

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/memsource"
	"github.com/tridentd/tridentd/txstate"
)

// Script builds an Input from the records that a test lists, batch by batch. Every partition that any batch names
// exists from the first batch on.
type Script struct {
	in    *Input
	steps []Step
	name  string // determines the seeds of the batches
	clock time.Time
	mark  time.Time                // the latest watermark that a step has set
	timed map[string]time.Duration // the lateness of sources with event time
	// marks holds the event times that batches report for a partition in addition to those of its records.
	marks map[mark]int64
}

type mark struct {
	partition batch.Partition
	txid      batch.Txid
}

// Step is one batch of a Script.
type Step struct {
	// Clock is the batch timestamp. If it is zero, it is one second after that of the previous batch.
	Clock time.Time
	// Watermark sets the watermark of every source with event time before the batch runs. If it is zero, the earlier
	// records determine the watermark.
	Watermark time.Time
	// Idle names what is idle in the batch: "lines" is all of source lines, "lines/2" its partition 2.
	Idle []string
	// Records holds the batch's input. The script assigns the offsets.
	Records map[batch.Partition][]batch.Record
}

// cutNumber splits a text such as lines/2 at its last slash, because the name of a table in SQL can have one too.
func cutNumber(text string) (source, number string, found bool) {
	i := strings.LastIndexByte(text, '/')
	if i < 0 {
		return text, "", false
	}
	return text[:i], text[i+1:], true
}

// ParsePartition reads what tests write: "lines" is partition 0 of source lines, "lines/2" its partition 2.
func ParsePartition(pl *plan.Plan, text string) (batch.Partition, error) {
	id, n, numbered := cutNumber(text)
	p := batch.Partition{Source: id, Topic: id}
	if numbered {
		v, err := strconv.ParseInt(n, 10, 32)
		if err != nil || v < 0 {
			return p, fmt.Errorf("%q: %q is not a partition number", text, n)
		}
		p.Number = int32(v)
	}
	if !slices.ContainsFunc(pl.Sources, func(s *plan.Source) bool { return s.ID == id }) {
		return p, fmt.Errorf("pipeline %s has no source %q", pl.Name, id)
	}
	return p, nil
}

// NewScript returns the script of some batches for a plan. name decides their seeds; fields are the columns of delimited sources.
func NewScript(pl *plan.Plan, name string, fields map[string][]string, steps []Step) (*Script, error) {
	s := &Script{in: &Input{Sources: map[string]*memsource.Source{}}, name: name, clock: Clock, timed: map[string]time.Duration{}, marks: map[mark]int64{}}
	for _, src := range pl.Sources {
		to := memsource.New(src.ID)
		to.Fields = fields[src.ID]
		to.Part(batch.Partition{Source: src.ID, Topic: src.ID})
		s.in.Sources[src.ID] = to
		if src.Time != nil {
			s.timed[src.ID] = src.Time.Lateness
		}
	}
	for _, step := range steps {
		for p := range step.Records { // order: they are only made known
			s.in.Sources[p.Source].Part(p)
		}
	}
	for i := range steps {
		if err := s.add(&steps[i]); err != nil {
			return nil, fmt.Errorf("batch %d: %w", i+1, err)
		}
	}
	s.steps = steps
	s.idle()
	if len(s.in.Batches) > 0 {
		first := &s.in.Batches[0]
		for _, src := range s.in.Sources { // order: sorted below
			for _, p := range src.Partitions() {
				first.Joined = append(first.Joined, src.Parts[p].Start)
			}
		}
		sorting.Sort(first.Joined, func(a, b batch.Position) int { return a.Compare(b.Partition) })
	}
	return s, nil
}

// Input returns the batches.
func (s *Script) Input() *Input { return s.in }

// Steps returns the script's steps, each with the timestamp of its batch.
func (s *Script) Steps() []Step {
	steps := slices.Clone(s.steps)
	for i := range steps {
		steps[i].Clock = s.in.Batches[i].Time
	}
	return steps
}

// WithSteps returns a script with the same sources and partitions, but other steps. There must be at least one.
func (s *Script) WithSteps(pl *plan.Plan, steps []Step) (*Script, error) {
	fields := map[string][]string{}
	for id, src := range s.in.Sources { // order: it fills a map
		fields[id] = src.Fields
	}
	first := map[batch.Partition][]batch.Record{} // also names the partitions that have no records
	for _, step := range s.steps {
		for p := range step.Records { // order: it fills a map
			first[p] = steps[0].Records[p]
		}
	}
	steps = slices.Clone(steps)
	steps[0].Records = first
	return NewScript(pl, s.name, fields, steps)
}

// add appends a batch.
func (s *Script) add(step *Step) error {
	n := len(s.in.Batches)
	switch {
	case !step.Clock.IsZero() && step.Clock.Before(s.clock):
		return fmt.Errorf("its timestamp %s is before %s, the timestamp of the previous batch", rfc(step.Clock), rfc(s.clock))
	case !step.Clock.IsZero():
		s.clock = step.Clock.UTC().Truncate(time.Millisecond)
	case n > 0:
		s.clock = s.clock.Add(time.Second)
	}
	if !step.Watermark.IsZero() {
		if err := s.advance(step.Watermark); err != nil {
			return err
		}
	}
	e := txstate.Entry{Txid: batch.Txid(n + 1), Time: s.clock, Seed: xxhash.Sum64String(s.name + strconv.Itoa(n))}
	for p, records := range step.Records { // order: each partition by itself, sorted below
		if len(records) == 0 {
			continue
		}
		part, start := s.in.Sources[p.Source].Part(p), s.end(p)
		for i, r := range records {
			r.Offset = start + int64(i)
			part.Records = append(part.Records, r)
		}
		e.Ranges = append(e.Ranges, entryOf(p, start, part.End()))
	}
	sorting.Sort(e.Ranges, func(a, b txstate.RangeEntry) int { return a.Compare(b.Partition) })
	for _, name := range step.Idle {
		parts, err := s.idlePartitions(name, step)
		if err != nil {
			return err
		}
		e.Idle = append(e.Idle, parts...)
	}
	s.in.Batches = append(s.in.Batches, e)
	return nil
}

// idlePartitions lists what a name of Step.Idle stands for.
func (s *Script) idlePartitions(name string, step *Step) (parts []batch.Partition, _ error) {
	id, number, numbered := cutNumber(name)
	if _, timed := s.timed[id]; !timed {
		return nil, fmt.Errorf("%s can't be idle: the pipeline has no source %q with event time", name, id)
	}
	for _, p := range s.in.Sources[id].Partitions() {
		if p.Topic != id || numbered && number != strconv.Itoa(int(p.Number)) {
			continue
		}
		if len(step.Records[p]) > 0 {
			return nil, fmt.Errorf("%s can't be idle in a batch that has records of it", name)
		}
		parts = append(parts, p)
	}
	if parts == nil {
		return nil, fmt.Errorf("%s can't be idle: no batch names that partition; give it an empty list of records", name)
	}
	return parts, nil
}

// end returns the offset that the batches so far have reached in a partition.
func (s *Script) end(p batch.Partition) int64 {
	for _, e := range slices.Backward(s.in.Batches) {
		for _, r := range e.Ranges {
			if r.Partition == p {
				return r.End
			}
		}
	}
	return 0
}

func entryOf(p batch.Partition, start, end int64) txstate.RangeEntry {
	return txstate.RangeEntry{Range: batch.Range{Partition: p, Start: start, End: end, LeaderEpoch: batch.NoEpoch}}
}

// watermarkTopic names an extra partition of each source with event time. It has no records and serves only to advance
// the watermark. In a batch that does so, all other partitions count as idle. In every other batch, this partition
// does.
const watermarkTopic = "watermark"

func watermarkOf(source string) batch.Partition {
	return batch.Partition{Source: source, Topic: watermarkTopic}
}

// advance makes the last batch raise the watermark to the given time. It adds a range of one offset in each watermark
// partition. That offset has no record, as in a compacted log, so a markedTask reports the event time.
func (s *Script) advance(to time.Time) error {
	n := len(s.in.Batches)
	switch {
	case len(s.timed) == 0:
		return fmt.Errorf("cannot advance event time to %s: no source of the pipeline has event time", rfc(to))
	case n == 0:
		return fmt.Errorf("cannot advance event time to %s before the first batch; begin with a batch, which may be empty", rfc(to))
	case to.Before(s.mark):
		return fmt.Errorf("cannot advance event time to %s: it has already reached %s", rfc(to), rfc(s.mark))
	}
	s.mark = to
	e := &s.in.Batches[n-1]
	for id, lateness := range s.timed { // order: each source by itself, sorted below
		p := watermarkOf(id)
		s.in.Sources[id].Part(p)
		start := s.end(p)
		e.Ranges = append(e.Ranges, entryOf(p, start, start+1))
		s.marks[mark{p, e.Txid}] = to.Add(lateness).UnixNano()
	}
	sorting.Sort(e.Ranges, func(a, b txstate.RangeEntry) int { return a.Compare(b.Partition) })
	return nil
}

// idle completes each batch's list of idle partitions, by the rule that the comment on watermarkTopic describes.
func (s *Script) idle() {
	for i := range s.in.Batches {
		e := &s.in.Batches[i]
		for id := range s.timed { // order: sorted below
			_, marked := s.marks[mark{watermarkOf(id), e.Txid}]
			for _, p := range s.in.Sources[id].Partitions() {
				if len(s.marks) > 0 && marked != (p.Topic == watermarkTopic) {
					e.Idle = append(e.Idle, p)
				}
			}
		}
		sorting.Sort(e.Idle, batch.Partition.Compare)
		e.Idle = slices.Compact(e.Idle)
	}
}

// Plan returns a plan like pl whose source tasks also report the event times with which the script advances the
// watermark. It does not modify pl.
func (s *Script) Plan(pl *plan.Plan) *plan.Plan {
	if len(s.marks) == 0 {
		return pl
	}
	other := *pl
	other.Sources = slices.Clone(pl.Sources)
	for i, src := range pl.Sources {
		if _, timed := s.timed[src.ID]; timed {
			with := *src
			with.NewTask = func() plan.Task { return &markedTask{Task: src.NewTask(), marks: s.marks} }
			other.Sources[i] = &with
		}
	}
	return &other
}

// markedTask wraps a source task, and also reports the event time that marks has for its partition and batch.
type markedTask struct {
	plan.Task
	marks map[mark]int64
	tc    *plan.TaskContext
}

func (t *markedTask) Begin(tc *plan.TaskContext) error {
	t.tc = tc
	return t.Task.Begin(tc)
}

func (t *markedTask) End() error {
	if ns, ok := t.marks[mark{t.tc.Partition, t.tc.Batch.Txid}]; ok {
		t.tc.EventTime = max(t.tc.EventTime, ns)
	}
	return t.Task.End()
}

func rfc(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// OpenTable returns a function for plan.Static.Open, whose emitter reads the given records.
func OpenTable(id string, fields []string, records []batch.Record) func(plan.Env) (emitter.Emitter, error) {
	src := memsource.New(id)
	src.Fields = fields
	part := src.Part(batch.Partition{Source: id, Topic: id})
	for i, r := range records {
		r.Offset = int64(i)
		part.Records = append(part.Records, r)
	}
	return func(plan.Env) (emitter.Emitter, error) { return src.Open(), nil }
}
