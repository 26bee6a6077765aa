package engine

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/filecolumns"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/sinktap"
)

// Pipeline is a graph of streams from sources to states and sinks. Build it in one goroutine, and do not change it once
// it has been validated or started.
type Pipeline struct {
	name    string
	errs    []error
	queries []*queryDef
	// The streams of a query belong to an inner Pipeline, whose outer is the pipeline that declares the query.
	// Otherwise outer is nil. reads and tablesRead name the states and the static tables that the streams look up.
	outer             *Pipeline
	reads, tablesRead []string

	sources   []*sourceDef
	exchanges []*plan.Exchange
	inflows   inflows
	loading   loading
	stamping  stamping
	persists  []*plan.Persist
	ownOutput ownoutput.Set
	sinks     []*sinkDef
	outside   []outsideDef
	calls     []callDef
	rowSteps  []rowStep
	statics   []*plan.Static
	readable  []func() *plan.Stream
	// timed holds the sources whose watermarks each state follows. Plan turns them into State.TimeSources once the
	// order of the sources is final.
	timed map[*plan.State][]*sourceDef
	// asOfReaders becomes AsOf.Readers in the same way.
	asOfReaders []asOfReader
	// placed holds the index of the exchange before which a persist must run, for each persist that feeds a stream or
	// is looked up.
	placed map[*plan.Persist]int
	states plan.Roles      // the declared states, without their companion states
	names  map[string]bool // the names that Stream.Name has given to operators
	lines  []string
	text   []string
	// defined, flows and tables become the plan's definition.
	defined   []plan.StateDefinition
	flows     []plan.Flow
	tables    []plan.Part
	onBad     plan.OnBad
	policies  []stepPolicy
	policySet bool
	dead      *deadDef // nil: there are no dead letters
	limits    plan.Limits
	ledger    plan.Ledger
	memory    int64

	rejectedRetention time.Duration
	openRetentions    []openRetention

	savepoints plan.Savepoints
	migration  *plan.Migration
	types      goTypes
	revision   int64
	keeper     Keeper
	journal    JournalPlace
	cluster    plan.ClusterSettings // Slots is 0 without a cluster
	bySlots    []string             // see DeliveredBySlots
	steps      int

	versions map[stepID]string // see Stream.Version
	lineages map[int]*trail    // by the index in defined

	pure       bool // see PureFunctions
	retractors []*retractor
	oldRows    map[*plan.Exchange][]oldRowFunc
	results    map[*plan.Exchange]storedResults // what a fill can read

	tags
	report    report
	functions *probe.Set // nil in a query, whose functions no check observes

	forTestKit
	tap sinktap.Tap

	compiled   *plan.Plan
	compileErr error // of FromSpec

	replicated []readTable
	written    []writtenTable
}

// sourceDef is a source under construction.
type sourceDef struct {
	plan   *plan.Source
	desc   string
	decode string
	format plantext.Traits // of the decoder, even if the user has wrapped it
	inputs []string        // the individual inputs that desc lists

	timeSteps   string // describes the steps before its event time; empty if there are none
	timeVersion string // ends the description of its event time; empty if that has no version

	loadsIfLookedUp bool // see LoadFirst

	skipTombstones bool
	agesRows       bool                         // an operator compares its watermark with the times of stored rows
	changeOp       func(box any) codec.ChangeOp // if it feeds Capture; it returns 0 for a value of another type
	transactions   *debezium.Transactions       // nil unless its batches end at a database's commits
	changes        *debezium.Decoder            // one of its decoders; nil unless its format is a debezium.Format

	// standsFor is set in the sources of a stream that has only looked that source up: see lookedUp. Of the other
	// fields, such a stand-in has only plan.
	standsFor *sourceDef
}

// declared returns the source as it is listed in Pipeline.sources.
func (s *sourceDef) declared() *sourceDef {
	if s.standsFor != nil {
		return s.standsFor
	}
	return s
}

// PipelineOption is a setting of a whole pipeline.
type PipelineOption func(*Pipeline)

// Policy says what happens to a record that cannot be decoded or whose function fails. Its method String returns its
// name.
type Policy = plan.OnBad

// The policies for bad records.
const (
	Stop Policy = plan.Stop // the pipeline stops with the record's location and the cause; the default
	Skip Policy = plan.Skip // the record goes to the state _rejected, in the same commit
	// DeadLetter sends the record to the target of the option [DeadLetters].
	DeadLetter Policy = plan.DeadLetter
)

// OnBadRecord sets the policy for bad records, and for bad rows after a BatchAggregate. The default is Stop, or
// DeadLetter with the option [DeadLetters]. [Stream.OnBadRecord] overrides it for one operator.
func OnBadRecord(policy Policy) PipelineOption {
	return func(p *Pipeline) { p.onBad, p.policySet = policy, true }
}

// Batching holds the limits and the retry policy of batches. Zero fields keep their defaults.
type Batching struct {
	MaxRecords int64         // per source partition and batch; default adaptive, at most 200,000
	MaxBytes   int64         // input bytes of all batches in flight; default 64 MiB
	MaxPending int           // batches in flight; as few as two if their writes exceed MaxBytes; default 4
	Interval   time.Duration // minimum time between batch starts; default 0: data starts a batch at once
	Timeout    time.Duration // of one attempt; default none
	RetryMin   time.Duration // first backoff after a transient failure; default 100 ms
	RetryMax   time.Duration // largest backoff; default 10 s, or 30 s with Attempts
	Attempts   int           // per batch before the pipeline stops; default: no limit
	RetryFor   time.Duration // per batch since its first failure; default: no limit
}

// WithBatching sets the limits and the retry policy of batches.
func WithBatching(b Batching) PipelineOption {
	return func(p *Pipeline) {
		switch {
		case b.MaxRecords < 0 || b.MaxBytes < 0 || b.MaxPending < 0 || b.Interval < 0 || b.Timeout < 0 ||
			b.RetryMin < 0 || b.RetryMax < 0 || b.Attempts < 0 || b.RetryFor < 0:
			p.errorf("Batching: negative value in %+v", b)
		case b.RetryMax > 0 && b.RetryMin > b.RetryMax:
			p.errorf("Batching: RetryMin %s is above RetryMax %s", b.RetryMin, b.RetryMax)
		}
		p.limits = plan.Limits{
			MaxRecords: b.MaxRecords, MaxBytes: b.MaxBytes, MaxPending: b.MaxPending, Interval: b.Interval, Timeout: b.Timeout,
			Retry: plan.Retry{Min: b.RetryMin, Max: b.RetryMax, Attempts: b.Attempts, For: b.RetryFor},
		}
	}
}

// Ledger configures where the history of committed batches is stored and how long it is retained. Zero fields keep
// their defaults.
type Ledger struct {
	// In stores the ledger, positions, states and the pipeline's lock on a server. The data directory is then a
	// disposable copy, and a process with Options.Standby can take over on any machine. By default the data directory
	// is the only copy.
	In JournalPlace
	// KeepChanges stores each batch's writes with its ledger entry, so that a replay that differs can name the key and
	// both values. It needs as much disk space as the batches write. By default only a digest is stored.
	KeepChanges bool
	// Entries are trimmed when any of these limits is exceeded, except those that a replay needs to start.
	MaxAge     time.Duration // since the commit; default 7 days, negative: no limit
	MaxBytes   int64         // of ledger and kept changes on disk; default 2 GiB, negative: no limit
	MaxBatches int64         // default: no limit
	// Entries that savepoints need are retained longer, up to these limits. Beyond them a savepoint can still be
	// restored, but not rolled forward to a later txid.
	HeldAge   time.Duration // since the commit; default: no limit
	HeldBytes int64         // of ledger and kept changes on disk; default: no limit
}

// WithLedger configures the ledger. No result depends on it.
func WithLedger(l Ledger) PipelineOption {
	return func(p *Pipeline) {
		if l.MaxBatches < 0 {
			p.errorf("Ledger: MaxBatches is %d", l.MaxBatches)
		}
		if l.HeldAge < 0 || l.HeldBytes < 0 {
			p.errorf("Ledger: HeldAge is %s, HeldBytes is %d", l.HeldAge, l.HeldBytes)
		}
		p.journal = l.In
		p.ledger = plan.Ledger{Changes: l.KeepChanges, MaxAge: l.MaxAge, MaxBytes: l.MaxBytes, MaxBatches: l.MaxBatches, HeldAge: l.HeldAge, HeldBytes: l.HeldBytes}
	}
}

// New returns an empty pipeline. Its name is also that of its data directory: a letter followed by letters, digits, "-"
// and "_", at most 64 characters in all.
func New(name string, opts ...PipelineOption) *Pipeline {
	p := newPipeline(name)
	p.states = plan.Roles{}
	p.names = map[string]bool{}
	p.timed = map[*plan.State][]*sourceDef{}
	p.placed = map[*plan.Persist]int{}
	p.versions = map[stepID]string{}
	p.lineages = map[int]*trail{}
	p.functions = new(probe.Set)
	p.checkName("pipeline", name)
	if names.Reserved(name) {
		p.errorf("pipeline name %q: it is reserved for the directory of savepoints", name)
	}
	for _, o := range opts {
		o(p)
	}
	return p
}

// Wrap returns a Pipeline that runs a compiled plan. For a pipeline file, [FromSpec] does the same in one call.
func Wrap(pl *Plan) *Pipeline {
	p := newPipeline(pl.Name)
	p.compiled = pl
	return p
}

// Name returns the pipeline's name.
func (p *Pipeline) Name() string { return p.name }

// errorf records a mistake in the definition, with the position of the user's call.
func (p *Pipeline) errorf(format string, args ...any) {
	err := fmt.Errorf("%w%s", fmt.Errorf(format, args...), callSite())
	p.errs = append(p.errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "", err, ""))
}

// reportForeignStream records the error that an operator was given a stream of another pipeline or query.
func (p *Pipeline) reportForeignStream(what string, other *Pipeline) {
	if p.outer == nil && other.outer == nil {
		p.errorf("%s: streams of two pipelines, %s and %s", what, p.name, other.name)
		return
	}
	err := fmt.Errorf("%s: streams of two queries", what)
	if p.outer == nil || other.outer == nil {
		err = fmt.Errorf("%s: a query's stream and one of its pipeline", what)
	}
	p.errs = append(p.errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "", err,
		"a query can only read states: store the other stream in a state, and read it with StateQuery or Lookup"))
}

var namePattern = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]{0,63}$`)

func (p *Pipeline) checkName(what, name string) {
	if !namePattern.MatchString(name) {
		p.errorf("%s name %q: use a letter, then letters, digits, - and _, at most 64 in all", what, name)
	}
}

// addState reserves a state's name.
func (p *Pipeline) addState(name string) {
	p.checkName("state", name)
	if _, taken := p.states[name]; taken {
		p.errorf("two states are named %q", name)
	}
	p.states[name] = plan.Identity{Role: plan.RoleNamed}
}

// hasStage reports whether an exchange or a persist with this name feeds a stage. Stage names must be unique.
func (p *Pipeline) hasStage(name string) bool {
	return slices.ContainsFunc(p.exchanges, func(e *plan.Exchange) bool { return e.Next != nil && e.Name == name }) ||
		slices.ContainsFunc(p.persists, func(q *plan.Persist) bool { return q.Next != nil && q.Name == name })
}

// describe adds a line to the plan's description, and to the plan text whose hash the ledger records.
func (p *Pipeline) describe(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	p.lines = append(p.lines, line)
	p.text = append(p.text, line)
}

// step returns the label of the next operator, such as "map 3".
func (p *Pipeline) step(kind string) string {
	p.steps++
	return fmt.Sprintf("%s %d", kind, p.steps)
}

// Validate compiles the pipeline and reports every mistake in its definition, such as a wrong type argument of
// [Updates], with the file and line of the call. It does no I/O, so it suits a unit test. Call it when the pipeline is
// complete: what is added after a successful call has no effect.
func (p *Pipeline) Validate() error {
	_, err := p.Plan()
	return err
}

// Plan is a compiled pipeline, which [Wrap] can run. Only the members listed here are supported.
//
//	Name  string    the pipeline's name
//	Lines []string  a description for people, which the command validate prints
//	Text  string    a canonical description of everything that determines the results
//	Sum() uint64    the hash of Text, which the ledger records unless a stored type has been edited
type Plan = plan.Plan

// Plan is like [Pipeline.Validate], and also returns the compiled plan. Each call returns a shallow copy.
func (p *Pipeline) Plan() (*Plan, error) {
	if p.compileErr != nil {
		return nil, p.compileErr
	}
	if p.compiled == nil {
		pl, err := p.compilePlan()
		if err != nil {
			return nil, err
		}
		p.compiled = pl
	}
	return new(*p.compiled), nil // a run sets fields of its plan, such as Caller
}

// compilePlan checks the pipeline's definition and builds its plan.
func (p *Pipeline) compilePlan() (*plan.Plan, error) {
	errs := p.errs
	if len(p.sources) == 0 {
		errs = append(errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "", errors.New("the pipeline has no source"), "begin with engine.From"))
	}
	if len(p.exchanges) == 0 && len(p.persists) == 0 && len(p.sinks) == 0 {
		errs = append(errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "", errors.New("the pipeline has no state and no sink"), "end a stream in Aggregate, PartitionPersist or To"))
	}
	errs = slices.Concat(errs, p.checkDead(), p.checkTransactions())
	if err := checkMirrored(p.sources); err != nil {
		errs = append(errs, err)
	}
	for _, q := range p.queries {
		errs = append(errs, q.finish()...)
	}
	if len(errs) > 0 {
		return nil, fmt.Errorf("pipeline %s: %w", p.name, errors.Join(errs...))
	}
	p.chooseRetentions()
	sources := slices.Clone(p.sources)
	slices.SortFunc(sources, func(a, b *sourceDef) int { return strings.Compare(a.plan.ID, b.plan.ID) })
	at := map[*sourceDef]int{}
	pl := &plan.Plan{
		Name: p.name, Lines: p.lines, InGo: true, Probes: p.functions,
		Computation: plan.Computation{Exchanges: p.exchanges, Persists: p.persists, Statics: p.statics},
		RunSettings: plan.RunSettings{
			Batch: p.limits, Ledger: p.ledger, Memory: p.memory, Savepoints: p.savepoints,
			Migration: p.migration, SpellMigration: spellMigration, Revision: plan.Revision{Number: p.revision},
		},
	}
	pl.Queries, pl.Streams = sortedQueries(p.queries), sync.OnceValue(p.readableStreams)
	pl.Lines = append(slices.Clip(pl.Lines), describeQueries(pl.Queries)...)
	if p.keeper != nil {
		pl.Coordination = plan.NewCoordination(p.name, p.keeper)
		pl.Lines = append(slices.Clip(pl.Lines), pl.Coordination.Describe)
	}
	for i, s := range sources {
		at[s] = i
		s.plan.OnBad = p.onBad
		if s.plan.Posted != nil && !p.policySet && p.onBad == plan.Stop { // one client must not stop the pipeline
			s.plan.OnBad = plan.Skip
		}
		pl.Sources = append(pl.Sources, s.plan)
	}
	p.noteStored()
	p.tags.apply(pl)
	p.planDead(pl)
	slices.SortFunc(p.sinks, func(a, b *sinkDef) int { return strings.Compare(a.plan.Name, b.plan.Name) })
	for i, s := range p.sinks {
		s.index = i
		pl.Sinks = append(pl.Sinks, s.plan)
	}
	pl.SinkTraits = p.sinkTraits()
	errs = slices.Concat(p.planOutside(pl), p.planDelivery(), p.checkNotWritten())
	if p.journal != nil {
		if err := pl.SetJournal(p.journal, ""); err != nil {
			errs = append(errs, err)
		}
	}
	if len(errs) > 0 {
		return nil, fmt.Errorf("pipeline %s: %w", p.name, errors.Join(errs...))
	}
	pl.SetOwnOutput(p.ownOutput)
	p.planOrder(pl)
	p.linkExchanges()
	for q, n := range p.placed { // order: the persists are independent of each other
		if n < len(p.exchanges) {
			q.Before = p.exchanges[n]
		}
	}
	for st, defs := range p.timed { // order: the states are independent of each other
		st.TimeSources = nil
		for _, d := range defs {
			st.TimeSources = append(st.TimeSources, at[d.declared()])
		}
		slices.Sort(st.TimeSources)
		st.TimeSources = slices.Compact(st.TimeSources)
	}
	p.linkAsOf(at)
	pl.Text = strings.Join(append([]string{"pipeline " + p.name, fmt.Sprintf("on_bad_record %d", p.onBad)}, p.text...), "\n")
	pl.Definition = p.definition()
	p.loadLookedUpFirst(pl)
	if errs := p.planTypes(pl); len(errs) > 0 {
		return nil, fmt.Errorf("pipeline %s: %w", p.name, errors.Join(errs...))
	}
	pl.Report = p.report.finish(pl.Sources)
	if err := p.planCluster(pl); err != nil {
		return nil, fmt.Errorf("pipeline %s: %w", p.name, err)
	}
	p.planTransactions(pl)
	p.watchColumns(pl)
	filecolumns.Watch(pl)
	pl.SetStepPolicies(p.stepPolicies())
	pl.SetRejectedRetention(p.rejectedRetention)
	pl.RowFiller = rowFiller{p, pl}
	pl.Compiler = p.compiler(pl)
	return pl.Compiler(plan.Choices{})
}
