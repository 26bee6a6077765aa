package plan

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/state"
)

// Definition says, part by part, what decides a pipeline's results: what Text says as a whole. The store keeps it, so that what
// a changed pipeline differs in can be named. It is made of what the pipeline declares: a function of Go is opaque, and
// one that has changed looks the same.
type Definition struct {
	Sources []Part            `json:"sources"` // by name
	Tables  []Part            `json:"tables,omitempty"`
	States  []StateDefinition `json:"states"`          // by name, without the engine's own
	Flows   []Flow            `json:"flows,omitempty"` // by name
	// Queries are the plans that have been chosen for the views and sinks of SQL, by name: see Choices.Queries.
	Queries []QueryPlan `json:"queries,omitempty"`
	Sinks   []QuerySink `json:"sinks,omitempty"` // of SQL, by name

	// These let a migration write a copy that an operator has done without. A change to them is not a change of the
	// pipeline. Logical is Plan.Logical, and Producers has Copy.Producers by the name of each copy that is not needed.
	Logical   json.RawMessage     `json:"logical,omitempty"`
	Producers map[string][]string `json:"producers,omitempty"`

	// Migrations has the decisions of each declared migration that the store has applied or has never needed, by its name.
	// It belongs to the store, so each stored definition takes it over from the previous one.
	Migrations map[string]string `json:"migrations,omitempty"`
}

// QuerySink is a sink in SQL. Its destination is meant to hold the rows of its query.
type QuerySink struct {
	Name    string   `json:"name"`
	Query   string   `json:"query"` // as in QueryPlan
	Sources []string `json:"sources,omitempty"`
	// Destination names the connector and the table, topic or hash. A sink that is given another one has not written to it.
	Destination string `json:"destination"`
	// State holds the rows that the sink has received, so a migration can write the difference to those of a new query. It is
	// empty if the sink appends rows that no state holds.
	State   string         `json:"state,omitempty"`
	Upserts bool           `json:"upserts,omitempty"` // State holds the rows by the sink's key
	Columns []state.Column `json:"columns,omitempty"` // of those rows
}

// QueryPlan is the plan that has been chosen for a query in SQL.
type QueryPlan struct {
	Name  string          `json:"name"`
	Query string          `json:"query"` // identifies what the query computes, however it is written
	Plan  json.RawMessage `json:"plan"`
}

// Equal reports whether both are the same plan of the same query.
func (q QueryPlan) Equal(o QueryPlan) bool {
	return q.Name == o.Name && q.Query == o.Query && string(q.Plan) == string(o.Plan)
}

// Flow is a stream or a sink. Stored state stays valid when it changes, but batches produce different results: the
// ledger has the digests of sinks, and a stream's name appears in its rejected rows and seeds its random numbers.
type Flow struct {
	Name    string   `json:"name"` // with its kind: "sink out"
	Text    string   `json:"text"`
	Sources []string `json:"sources,omitempty"` // that feed it; none: any may
}

// Part is a source, or a static table.
type Part struct {
	Name     string    `json:"name"`
	Settings []Setting `json:"settings"`
}

// Setting returns the value of the named setting, or "".
func (p Part) Setting(name string) string {
	if i := slices.IndexFunc(p.Settings, func(s Setting) bool { return s.Name == name }); i >= 0 {
		return p.Settings[i].Value
	}
	return ""
}

// Setting is one of a part's settings, as text.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	// Policy marks a setting that decides which records are rejected, but does not affect the results of the others.
	Policy bool `json:"policy,omitempty"`
	// Items are what a source reads, as they stand in Value, joined by ", ": topics, files. Such a list may grow and shrink.
	Items []string `json:"items,omitempty"`
}

// StateDefinition is a state and how it comes about.
type StateDefinition struct {
	Schema state.Schema `json:"schema"`
	Paths  []Path       `json:"ways,omitempty"` // by source
	Tables []string     `json:"tables,omitempty"`
	// Joins are the states in which rows wait on their way to this one, in an order that doesn't depend on their names.
	Joins []string `json:"joins,omitempty"`
	// Cells are the kinds of an aggregate's cells (agg.Kinds), or nil if they are unknown. They distinguish what the
	// schema does not, such as a mean of integers from a mean of floats.
	Cells []byte `json:"cells,omitempty"`
	// NeedsAllInput says that the state must cover all input of its sources, computed in one way. It cannot begin empty while
	// they are under way, and a change to its steps cannot be accepted.
	NeedsAllInput bool `json:"whole,omitempty"`
}

// After a state's name, these name its companions: the states that are valid only together with it.
const (
	OpenSuffix    = ".open"    // open windows
	TTLSuffix     = ".ttl"     // expiry times
	GroupsSuffix  = ".groups"  // the accumulators of an aggregate that retracts
	HistorySuffix = ".history" // earlier versions of a table's rows
	IndexSuffix   = ".index"   // the ordered rows of an operator's keys
	InputsSuffix  = ".inputs"  // the rows received from updating streams
	CopiesSuffix  = ".copies"  // how often the rows of a view occur
	SeenSuffix    = ".seen"    // the values that count_distinct has counted

	// A table that follows change events has these.
	PositionsSuffix = ".positions" // of each row key in the database's log
	LogSuffix       = ".log"       // how far each partition has come
	MovesSuffix     = ".moves"     // halves of key changes
	MirrorSuffix    = ".mirror"    // the database's rows, if the table has a history or removes some
)

// Path is one chain of steps from a source to a state.
type Path struct {
	Source string   `json:"source"`
	Steps  []string `json:"steps"`
}

// ConstantRows is the Path.Source of a query in SQL that reads no table. The first batch computes its rows.
const ConstantRows = "constant rows"

// SourcesOf lists the sources at which paths begin, in order.
func SourcesOf(paths []Path) []string {
	var all []string
	for _, w := range paths {
		if w.Source != ConstantRows {
			all = append(all, w.Source)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Define completes what the plan's author has said of its parts: every source, and every state with one of the schemas, is
// listed, in order.
func (p *Plan) Define(schemas []state.Schema) Definition {
	var d Definition
	if p.Definition != nil {
		d = *p.Definition
	}
	d.Sources, d.Tables = slices.Clone(d.Sources), slices.Clone(d.Tables)
	for _, s := range p.Sources {
		if !slices.ContainsFunc(d.Sources, func(x Part) bool { return x.Name == s.ID }) {
			d.Sources = append(d.Sources, Part{Name: s.ID})
		}
	}
	byName := func(a, b Part) int { return strings.Compare(a.Name, b.Name) }
	sorting.Sort(d.Sources, byName)
	sorting.Sort(d.Tables, byName)
	d.Flows = sorting.Sorted(slices.Values(d.Flows), func(a, b Flow) int { return strings.Compare(a.Name, b.Name) })
	described := d.States
	d.States = nil
	for _, s := range schemas {
		def := StateDefinition{Schema: s}
		if i := slices.IndexFunc(described, func(x StateDefinition) bool { return x.Schema.Name == s.Name }); i >= 0 {
			def = described[i]
			def.Schema = s
			def.Paths = slices.Clone(def.Paths)
			sorting.Stable(def.Paths, func(a, b Path) int { return strings.Compare(a.Source, b.Source) })
			def.Tables = slices.Compact(slices.Sorted(slices.Values(def.Tables)))
		}
		d.States = append(d.States, def)
	}
	sorting.Sort(d.States, func(a, b StateDefinition) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
	return d
}
