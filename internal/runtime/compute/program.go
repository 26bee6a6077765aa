package compute

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/state"
)

// Program is a validated plan and the facts derived from it. It is immutable.
type Program struct {
	plan       *plan.Plan
	Shards     int
	SourceAt   map[string]int    // index in Sources, by id
	SinkOf     map[string]string // the names of Plan.StoredSinks, by state
	Windowed   []*plan.State     // the states with windows
	Operators  []*plan.State     // the states that operators keep
	Trimmed    []TrimmedState    // the states that have a cutoff
	Calls      []int             // the indices in Exchanges of the calls
	paged      []pagedState
	visible    map[string]bool      // the states that are not private
	exchangeOf map[string]int       // index in Exchanges, by the name of its own state
	wokenBy    map[string]int       // index in Exchanges, by the name of its plan.Process.Alarm
	readable   map[string]bool      // the states that later stages can read: batches in flight keep overlays of them
	totals     map[int]exchange.Due // the key of each plan.Total, by index in Exchanges
	Timed      bool                 // a source has event time
	Loads      bool                 // a source is loaded first
	// OnBad is the policy of later stages, whose rows may come from several sources. It is Stop if any source stops,
	// otherwise DeadLetter if any source uses that, otherwise Skip.
	OnBad plan.OnBad
	// FixedClocks replaces the batch timestamp or the watermark for some operators, by the names of their states.
	FixedClocks map[string]int64
}

// NewProgram validates a plan and returns its program. It panics if the plan is inconsistent, which is a bug in the
// front end that compiled it.
func NewProgram(pl *plan.Plan, shards int) *Program {
	checkStages(pl)
	checkTargets(pl)
	p := &Program{plan: pl, Shards: shards, SourceAt: map[string]int{}, OnBad: plan.Skip}
	p.paged = pagedStates(pl)
	p.visible = visibleStates(pl)
	for i, s := range pl.Sources {
		p.SourceAt[s.ID] = i
		p.Timed, p.Loads = p.Timed || s.Time != nil, p.Loads || s.LoadFirst
		if s.OnBad != plan.Skip && p.OnBad != plan.Stop {
			p.OnBad = s.OnBad
		}
	}
	p.Trimmed = trimmedStates(pl)
	p.exchangeOf = map[string]int{}
	p.wokenBy = map[string]int{}
	p.readable = map[string]bool{}
	p.totals = map[int]exchange.Due{}
	p.SinkOf = map[string]string{}
	for _, s := range pl.StoredSinks() {
		p.SinkOf[s.State] = s.Name
	}
	for _, q := range pl.Persists {
		p.readable[q.Schema.Name] = true
	}
	for i, e := range pl.Exchanges {
		for _, st := range StatesOf(e) {
			p.readable[st.Schema.Name] = !st.Mergeable && !st.Appends
			if st.Schema.Window != nil {
				p.Windowed = append(p.Windowed, st)
			}
		}
		if st := e.OwnState(); st != nil {
			p.exchangeOf[st.Schema.Name] = i
		}
		if e.Call() != nil {
			p.Calls = append(p.Calls, i)
			p.readable[e.Kind.(*plan.Lookup).State] = true
		}
		if e.Total != nil {
			p.totals[i] = dueOfTotal(e.Total, shards)
		}
		if e.Process() != nil {
			p.Operators = append(p.Operators, e.OwnState())
			if alarm := e.Process().Alarm; alarm != nil {
				p.wokenBy[alarm.Schema.Name] = i
			}
		}
	}
	return p
}

// Plan returns the plan of the program.
func (p *Program) Plan() *plan.Plan { return p.plan }

// StatesOf lists the states that an exchange writes.
func StatesOf(e *plan.Exchange) []*plan.State {
	all := []*plan.State{e.OwnState(), e.OutputState(), e.IndexState()}
	return slices.DeleteFunc(all, func(st *plan.State) bool { return st == nil })
}

// stageAfter returns plan.TaskContext.Stage for the stage after exchange i. If i is the number of exchanges, the stage
// follows all of them. The numbering leaves room for the persists before each exchange.
func (p *Program) stageAfter(i int) int { return (i + 1) * (len(p.plan.Persists) + 1) }

// Located adds the pipeline and txid to an error, and words it as the pipeline's file does. It adds nothing to a wrapped
// error, because the wrapper may carry meaning, as pebblestate.ErrUnknownOutcome does.
func (p *Program) Located(err error, txid batch.Txid) error {
	e, ok := err.(*batch.Error) //nolint:errorlint // see above
	if !ok {
		return p.plan.Speller().Error(err)
	}
	c := *e
	if c.Pipeline == "" {
		c.Pipeline = p.plan.Name
	}
	if c.Txid == 0 {
		c.Txid = txid
	}
	return p.plan.ForUser(c)
}

// SchemasOf lists the schemas of all states that a plan keeps, including the engine's own.
func SchemasOf(p *plan.Plan) []state.Schema {
	all := make([]state.Schema, 0, 2*len(p.Exchanges))
	windowed, timers := false, false
	for _, e := range p.Exchanges {
		for _, st := range StatesOf(e) {
			all = append(all, st.Schema)
			windowed = windowed || st.Schema.Window != nil
		}
		timers = timers || e.Process() != nil
	}
	for _, s := range p.Persists {
		all = append(all, s.Schema)
	}
	all = append(all, RejectedSchema())
	if p.RejectedRetention > 0 {
		all = append(all, rejectedAgesSchema())
	}
	if windowed {
		all = append(all, WindowsSchema())
	}
	if timers {
		all = append(all, TimersSchema())
	}
	if len(trimmedStates(p)) > 0 {
		all = append(all, CutoffsSchema())
	}
	if p.DeadLetters != nil {
		all = append(all, DeadSchema())
	}
	if len(p.Sinks) > 0 {
		all = append(all, SinksSchema())
	}
	return all
}

func checkStages(p *plan.Plan) {
	stages := map[string]bool{}
	stage := func(name string) {
		if stages[name] {
			panic("exec: two stages are named " + name + ", so their rejected rows would share keys")
		}
		stages[name] = true
	}
	for _, e := range p.Exchanges {
		if e.Next != nil || e.Process() != nil {
			stage(e.Name)
		}
		if rows := e.Rows(); rows != nil && rows.Appends && rows.Emit&^plan.EmitCloses != 0 {
			panic("exec: rows of " + e.Name + " are sent on, so its lists must be written whole")
		}
		checkKind(e)
	}
	for _, q := range p.Persists {
		if q.Next != nil {
			stage(q.Name)
		}
		if q.Before != nil && !slices.Contains(p.Exchanges, q.Before) {
			panic("exec: persist " + q.Name + " is placed before an exchange of another plan")
		}
	}
}

func checkKind(e *plan.Exchange) {
	switch kind := e.Kind.(type) {
	case *plan.Shuffle, *plan.Lookup:
	case *plan.Process:
		if st := kind.State; st == nil || st.Mergeable || st.Emit != 0 || st.Schema.Window != nil {
			panic("exec: the operator of " + e.Name + " needs a state of its own, without windows, that emits nothing by itself")
		}
	case *plan.Fold:
		switch st := kind.State; {
		case st.Mergeable && st.Emit&^plan.EmitCloses != 0:
			panic("exec: rows of " + e.Name + " are sent on, so its state can't be written as merge operands")
		case (st.Emit != 0) != (e.Next != nil):
			panic("exec: " + e.Name + " sends rows on and nothing takes them, or the other way round")
		case st.Emit&plan.EmitCloses != 0 && st.Schema.Window == nil:
			panic("exec: " + e.Name + " has no windows that could close")
		}
	default:
		panic("exec: exchange " + e.Name + " has no kind")
	}
}

func checkTargets(p *plan.Plan) {
	for i, s := range p.Sinks {
		if i > 0 && p.Sinks[i-1].Name >= s.Name {
			panic("exec: the plan's sinks aren't in the order of their names: " + p.Sinks[i-1].Name + ", " + s.Name)
		}
	}
	for i, o := range p.ExternalStates {
		if i > 0 && p.ExternalStates[i-1].Schema.Name >= o.Schema.Name {
			panic("exec: the plan's outside states aren't in the order of their names: " + o.Schema.Name)
		}
		for _, e := range p.Exchanges {
			if st := e.OwnState(); st != nil && st.Schema.Name == o.Schema.Name && st.Mergeable {
				panic("exec: external state " + o.Schema.Name + " is written as merge operands")
			}
		}
	}
}
