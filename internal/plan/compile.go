package plan

import (
	"encoding/json"
	"slices"
)

// Choices are the decisions about a plan that depend on the history of its store. A front end first compiles a pipeline
// with the zero Choices, which suit a new store. Package internal/change/definition then inspects the store and calls
// Plan.Compile. In a cluster, the master sends its choices to the workers.
type Choices struct {
	// QueryPlans are the plans that the store has for the views and sinks of a pipeline in SQL. A query that has not
	// changed keeps its stored plan, because its states belong to that plan. For the exception, see OutlivedPlan. The
	// Definition.Layers follow them.
	QueryPlans []QueryPlan
	// Joins says where the store has the rows of the joins of those queries.
	Joins JoinLayout
	// Separate names the views and sinks in SQL in which each aggregate function has accumulators of its own, because
	// they have not all counted the same rows. It is sorted.
	Separate []string
	// KeptEmptyTexts names the tables in SQL that have no NullsSetting in the store. They read the empty cells of CSV as a
	// source in YAML does, and not by NullsByColumn.
	KeptEmptyTexts []string
	// KeptDefaults lists those of SinkTraits.Keepable that apply.
	KeptDefaults []KeptDefault
	// PresumedColumns lists the columns that count as present in the files that an earlier release has read. That release
	// did not record the columns of its files. See package filecolumns.
	PresumedColumns []SourceColumn
	// Copies names the optional copies that operators keep of their input. See Copy.
	Copies []string
}

// SourceColumn identifies a column of a source.
type SourceColumn struct {
	Source string `json:"source"`
	Column string `json:"column"`
}

// Equal reports whether both make the same decisions.
func (c Choices) Equal(o Choices) bool {
	return c.sameResults(o) && slices.Equal(c.Copies, o.Copies)
}

// sameResults reports whether plans compiled with c and with o have the same text and definition.
func (c Choices) sameResults(o Choices) bool {
	return slices.EqualFunc(c.QueryPlans, o.QueryPlans, QueryPlan.Equal) && c.Joins.equal(o.Joins) &&
		slices.Equal(c.Separate, o.Separate) && slices.Equal(c.KeptEmptyTexts, o.KeptEmptyTexts) &&
		slices.Equal(c.KeptDefaults, o.KeptDefaults) && slices.Equal(c.PresumedColumns, o.PresumedColumns)
}

// Compiler compiles a pipeline again from its source. Each front end provides one, and only Plan.Compile should call
// it.
type Compiler func(Choices) (*Plan, error)

// Compile returns the plan of the same pipeline under other choices. To change one decision, start from p.Choices.
//
// The result has the connectors and the settings of p, including changes that the caller has made to them. Compile does
// not modify p, and returns p itself if the choices make no difference.
func (p *Plan) Compile(c Choices) (*Plan, error) {
	replans := p.hasOtherPlanThan(c.QueryPlans) || !slices.Equal(c.Separate, p.Choices.Separate) ||
		!slices.Equal(c.KeptEmptyTexts, p.Choices.KeptEmptyTexts)
	if !replans {
		c.QueryPlans = p.Choices.QueryPlans
	}
	if !replans && p.hasLayout(c.Joins) {
		c.Joins = p.Choices.Joins
	}
	replans = replans || !c.Joins.equal(p.Choices.Joins) || !slices.Equal(c.KeptDefaults, p.Choices.KeptDefaults)
	sameResults := c.sameResults(p.Choices)
	if sameResults && p.keepsCopies(c.Copies) {
		return p, nil
	}
	other, err := p.Compiler(c)
	if err != nil {
		return nil, err
	}
	q := p.withStagesOf(other)
	if !sameResults {
		q.Text, q.Definition = other.Text, other.Definition
	}
	for i, s := range q.Sources {
		hasOtherNulls := slices.Contains(c.KeptEmptyTexts, s.ID) != slices.Contains(p.Choices.KeptEmptyTexts, s.ID)
		if hasOtherNulls && s.ReadsFiles { // its connector decides whether a row of only separators is a record
			s.Open = other.Sources[i].Open
			s.Survey = other.Sources[i].Survey
		}
	}
	q.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.Sinks {
		hasOtherKey := q.addsKey(s.Name) != p.addsKey(s.Name)
		if hasOtherKey && slices.Contains(p.SlotSinks(), i) { // a slot opens its connector without the stored plans
			return nil, unpinnedKeyError(s.Name)
		}
		hasOtherTypes := KeepsTypes(c.KeptDefaults, s.Name) != KeepsTypes(p.Choices.KeptDefaults, s.Name)
		if hasOtherTypes && slices.Contains(p.SlotSinks(), i) {
			return nil, unstatedTypesError(s.Name)
		}
		if hasOtherKey || hasOtherTypes { // the connector of p was set up with the former key and types
			q.Sinks[i] = other.Sinks[i]
			replans = true
		}
	}
	if replans {
		q.Lines, q.FillPlanner = other.Lines, other.FillPlanner
		q.RowFiller = other.RowFiller
		q.Indexes = other.Indexes
		q.SQLColumns = other.SQLColumns
		q.Declarations = other.Declarations
	}
	q.Choices = c
	q.Choices.Copies = q.optionalCopies()
	return q, nil
}

// hasOtherPlanThan reports whether the plan computes one of the stored queries in another way than the store does.
func (p *Plan) hasOtherPlanThan(stored []QueryPlan) bool {
	if len(stored) == 0 || p.Definition == nil {
		return false
	}
	byName := map[string]QueryPlan{}
	for _, s := range stored {
		byName[s.Name] = s
	}
	return slices.ContainsFunc(p.Definition.Queries, func(own QueryPlan) bool {
		s, isStored := byName[own.Name]
		if !isStored || s.Equal(own) {
			return false
		}
		return p.HasQuery(s) || s.Query == own.Query
	})
}

// withStagesOf returns a copy of p with the tasks and exchanges of another compilation of the pipeline.
func (p *Plan) withStagesOf(other *Plan) *Plan {
	exchanges := slices.Clone(other.Exchanges)
	parallel := make(map[string]int, len(p.Exchanges))
	for _, e := range slices.Backward(p.Exchanges) {
		parallel[e.Name] = e.Parallel
	}
	for i, e := range exchanges {
		if own, known := parallel[e.Name]; known && own != e.Parallel {
			exchanges[i] = new(*e) // the compiler may share e with other plans
			exchanges[i].Parallel = own
		}
	}
	q := p.WithExchanges(exchanges)
	q.Copies = other.Copies
	q.Logical = other.Logical
	q.Outline = other.Outline
	q.SinkWindows = other.SinkWindows
	q.Sources = make([]*Source, len(p.Sources))
	for i, s := range p.Sources {
		q.Sources[i] = new(*s)
		q.Sources[i].NewTask = other.Sources[i].NewTask
		if s.Received != nil && other.Sources[i].Received != nil {
			q.Sources[i].Received = new(*s.Received)
			q.Sources[i].Received.Readers = other.Sources[i].Received.Readers
		}
	}
	return q
}

// WithExchanges returns a copy of p with other exchanges. If p has persists, which refer to exchanges, the new
// exchanges must correspond to the old ones by index.
func (p *Plan) WithExchanges(exchanges []*Exchange) *Plan {
	q := *p
	q.Exchanges = exchanges
	q.Persists = nil
	for _, old := range p.Persists {
		persist := *old
		if i := slices.Index(p.Exchanges, old.Before); i >= 0 {
			persist.Before = q.Exchanges[i]
		}
		q.Persists = append(q.Persists, &persist)
	}
	return &q
}

// FillPlanner builds further one-off plans from a relational plan. Unlike a RowFiller, it computes only operators that are
// AlwaysFromRows. Each source of such a plan is named after a stored state, and has Source.Results.
type FillPlanner interface {
	// Repeatable lists all states of the operator with the given one, if computing it again from its present input gives
	// exactly the results that it has. Otherwise it returns nil.
	Repeatable(state string) []string
	// States returns a plan that computes the named states, or nil if they need the sources.
	States(names []string) *Plan
	// Needs names the sources of the plan that States would return, without building it. ok is false if there is none.
	Needs(names []string) (stored []string, ok bool)
	// Tables returns a plan with only the named sources, which are Received, and their tables. They take their usual records.
	Tables(sources []string) *Plan
	// Copies returns a plan that computes the named copies with the steps of an earlier Plan.Logical.
	Copies(logical json.RawMessage, names []string) (*Plan, error)
	// Inputs returns the states from which an earlier Plan.Logical computes the named ones. ok is false if they need the
	// sources, or if this build cannot read that plan.
	Inputs(logical json.RawMessage, names []string) (inputs []string, ok bool)
}

// Tolerated is a failure state of a plan for FillStep.Tolerant.
type Tolerated struct {
	State string
	// Stop returns the error with which a run would stop at one of its rows.
	Stop func(cause error) error
}

// The value of each record of a source with Source.Results is one of these bytes, followed by the result.
const (
	ResultInserted byte = iota
	ResultRetracted
	// ResultClosed follows the insert of a row whose window has closed, for FillOperator.Forgets. In place of the result,
	// it has the batch time at which the window closed, in nanoseconds as a varint.
	ResultClosed
)
