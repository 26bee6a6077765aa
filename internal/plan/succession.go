package plan

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// Succession compares the queries over streams in two definitions of a pipeline in SQL: see package change/succession.
type Succession interface {
	// Inherit returns those queries of is whose plans must change to fit the stored rows, with their new plans. The rebuilt
	// queries need not fit.
	Inherit(was, is *Definition, rebuilt []string) ([]QueryPlan, error)
	// Successors returns Definition.Successors for is.
	Successors(was, is *Definition) []Successor
}

// Successor is a part of a query over a stream, together with what the store has in its place.
type Successor struct {
	// Query names the view or sink, and OldQuery its stored version.
	Query, OldQuery string
	// States names the states of an operator. It is nil if the part is the view or sink itself.
	States []string
	// OldStates has the predecessor of each of States, which may be the same state. It is nil if there is none.
	OldStates []string
	// IsJoin says that it is a join or a lookup.
	IsJoin bool
	// HasOtherJoins says that it is an aggregate of append-only rows, and follows other joins than its predecessor.
	HasOtherJoins bool
	// IsAmbiguous says that it has no predecessor because several operators have its key.
	IsAmbiguous bool
	// IsSame says that a view or a sink differs at most in the names and the declared types of its streams.
	IsSame bool
	// FollowsFromRows says that all its input can be read from stored rows, such as those of closed windows.
	FollowsFromRows bool

	Input, OldInput Intake
}

// Intake describes what an operator receives.
type Intake struct {
	// Appends says that some of its input is append-only.
	Appends bool
	// Appenders and Updaters name the states whose results it receives, as append-only and as updating rows.
	Appenders, Updaters []string
	// Updates is a digest of the steps between the Updaters and the operator.
	Updates string
	// Steps is like Updates, but leaves out the columns. It is set only for a view or a sink.
	Steps string
}

// RetiredView is a view over a stream that has been removed. Its operators keep their rows, so that it can return.
type RetiredView struct {
	Query  QueryPlan   `json:"query"`
	Layers []QueryPlan `json:"layers,omitempty"`
	// Operators names the states before the view.
	Operators []string `json:"operators,omitempty"`
	// States has those and the view's own. They, Logical and Producers are from the last definition that had the view.
	States    []StateDefinition   `json:"states"`
	Logical   json.RawMessage     `json:"logical,omitempty"`
	Producers map[string][]string `json:"producers,omitempty"`
	// Sources has the present name of each of its sources, by the name in that definition.
	Sources map[string]string `json:"sources"`
	// Separate says that the view was one of Choices.Separate.
	Separate bool `json:"separate,omitempty"`
	// Txid is the last one that its rows reflect.
	Txid batch.Txid `json:"txid"`

	// Returns is set while a change adds a view of that name.
	Returns bool `json:"-"`
	// HasMissed says that its sources have been read since Txid, and IsCurrent that nothing at all has committed. They are set
	// only if it returns.
	HasMissed bool `json:"-"`
	IsCurrent bool `json:"-"`
}

// SourcesAfter returns Sources after some of them have been renamed.
func (v *RetiredView) SourcesAfter(renamed map[string]string) map[string]string {
	all := map[string]string{}
	for original, name := range v.Sources { // order: a map is made
		all[original] = cmp.Or(renamed[name], name)
	}
	return all
}

// RetiredView returns the element of Retired with a name, or nil.
func (d *Definition) RetiredView(name string) *RetiredView {
	if i := slices.IndexFunc(d.Retired, func(v RetiredView) bool { return v.Query.Name == name }); i >= 0 {
		return &d.Retired[i]
	}
	return nil
}

// QueriesWithReturning returns Queries and Layers, with those of the retired views that return.
func (d *Definition) QueriesWithReturning() (queries, layers []QueryPlan) {
	queries, layers = slices.Clone(d.Queries), slices.Clone(d.Layers)
	for _, v := range d.Retired {
		if v.Returns {
			queries = append(queries, v.Query)
			layers = append(layers, v.Layers...)
		}
	}
	return queries, layers
}

// StreamQueries returns the names of the queries in SQL that read a table whose rows are not stored.
func (d *Definition) StreamQueries() map[string]bool {
	sources := map[string][]string{}
	for _, f := range d.Flows {
		sources[f.Name] = f.Sources
	}
	names := map[string]bool{}
	for _, q := range d.Queries {
		if slices.ContainsFunc(sources[QueryFlow(q.Name)], func(source string) bool { return d.State(source) == nil }) {
			names[q.Name] = true
		}
	}
	return names
}
