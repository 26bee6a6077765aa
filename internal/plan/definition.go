package plan

import (
	"cmp"
	"encoding/json"
	"slices"
	"sort"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/state"
)

// Definition describes what determines a pipeline's results, part by part. The store keeps it as JSON, so that package
// plandiff can say how a changed pipeline differs and which states that invalidates. It covers only what the pipeline
// declares: a change inside a Go function is invisible, unless its step declares a version.
type Definition struct {
	// Sources are sorted by name.
	Sources []Part `json:"sources"`
	// Tables are the static tables, sorted by name.
	Tables []Part `json:"tables,omitempty"`
	// States are sorted by name. The engine's own states are left out.
	States []StateDefinition `json:"states"`
	// Roles has the identity of each state. In a store, it also covers the states that earlier pipelines have left.
	// Package definition stores it beside the other fields.
	Roles Roles `json:"-"`
	// Reads names the states whose rows each state receives or looks up. It is not stored. See Lineage.
	Reads map[string][]string `json:"-"`
	// Types has the shapes of the Go types that are stored. Package definition stores it beside the other fields.
	Types GoTypes `json:"-"`
	// ForwardedWindows names the states in YAML or Go that have DefaultRetention, because the user has set none. It is
	// not stored.
	ForwardedWindows []string `json:"-"`
	// Complete names the states in YAML or Go whose readers expect them to cover all input. KeyedSinks names the sinks
	// that write rows by key, and that no state could fill. Neither is stored.
	Complete   []string `json:"-"`
	KeyedSinks []string `json:"-"`
	// KeyedTables names the SQL table of each sink with a key in YAML or Go. The definitions of 2442aadc and earlier
	// releases lack it.
	KeyedTables map[string]string `json:"keyed_tables,omitempty"`
	// SinksOfOperators lists the sinks that read each join, ranking, dedup or OVER in YAML or Go, if no state of Complete
	// depends on it. It is not stored.
	SinksOfOperators map[string][]string `json:"-"`
	// SinkSources names the sources of each sink in YAML, which its Flow lacks. It is not stored.
	SinkSources map[string][]string `json:"-"`
	// IsInferred says that the store has no definition, and that this one is made from its schemas.
	IsInferred bool `json:"-"`
	// Replicas lists the tables that are copied from a database. It is not stored.
	Replicas []Replica `json:"-"`
	// Flows are sorted by name.
	Flows []Flow `json:"flows,omitempty"`
	// RecordVersions has the versions of the Go functions that compute the topic, headers, timestamp or tombstone of a
	// sink's records, by its SinkFlow. The definitions of b338e9e1 and earlier releases lack it, and match any
	// versions.
	RecordVersions map[string]RecordVersions `json:"record_versions,omitempty"`
	// Queries are the plans of the views and sinks of a pipeline in SQL, sorted by name. See Choices.QueryPlans.
	Queries []QueryPlan `json:"queries,omitempty"`
	// Outlived lists the Choices.QueryPlans that Queries has replaced although their queries are the same. It is not stored.
	Outlived []OutlivedPlan `json:"-"`
	// Outdated is set in the definition of a store that needs an upgrade. It is not stored.
	Outdated Outdated `json:"-"`
	// Succession is set in SQL. Successors has its results for the store's definition. Neither is stored.
	Succession Succession  `json:"-"`
	Successors []Successor `json:"-"`
	// SinkOperators names the states of the operators before each sink in SQL. It is not stored.
	SinkOperators map[string][]string `json:"-"`
	// JoinIndexes are the indexes that the joins of those queries share, sorted by name. See Choices.Joins.
	JoinIndexes []JoinIndex `json:"join_indexes,omitempty"`
	// Layers are the plans of the large views that Queries refer to. They have no Name, and their Query is a digest of
	// their Plan, by which they are sorted.
	Layers []QueryPlan `json:"layers,omitempty"`
	// Separate is Choices.Separate.
	Separate []string `json:"separate,omitempty"`
	// Operators is set in the definition of a plan in SQL. It is not stored.
	Operators OperatorComparer `json:"-"`
	// Parts has the Relation.Parts of each view, by its name. It is not stored.
	Parts map[string][]string `json:"-"`
	// Sinks are the sinks of a pipeline in SQL, sorted by name.
	Sinks []QuerySink `json:"sinks,omitempty"`
	// SinkTables has the same text for the sinks that may write to the same SQL table, by name. It is not stored.
	SinkTables map[string]string `json:"-"`
	// SinkForms says how each sink of a pipeline file writes its rows, by name. The definitions of d8447103 and earlier
	// releases lack it.
	SinkForms map[string]sinkport.Form `json:"sink_forms,omitempty"`
	// KeptDefaults is Choices.KeptDefaults.
	KeptDefaults []KeptDefault `json:"kept_defaults,omitempty"`
	// PresumedColumns is Choices.PresumedColumns.
	PresumedColumns []SourceColumn `json:"presumed_columns,omitempty"`
	// ShadowedColumns has the result of hive.Shadowed for every sink, by name. The definitions of 250828ac and
	// earlier releases lack it. A change to it is not a change of the pipeline.
	ShadowedColumns map[string][]string `json:"shadowed_columns,omitempty"`

	// Adopted lists the columns that have their database's type in place of the declared one, oldest first. A query whose
	// results depend on that has it in its plan, so a change to this field is not a change of the pipeline.
	Adopted []receiver.Adoption `json:"adopted,omitempty"`
	// Import has the views that are taken from a database, or is nil. Like Adopted, it is an input of the compilation.
	Import *Import `json:"import,omitempty"`
	// SinkKeys has the keys that the sinks use. It is not stored.
	SinkKeys SinkKeys `json:"-"`
	// KeptKeys has those of SinkKeys that can no longer be derived from the queries. It is an input of the compilation
	// too.
	KeptKeys SinkKeys `json:"kept_keys,omitempty"`

	// These three fields are the sqlfunc.Locale of a pipeline in SQL, for ad hoc queries. A query whose results depend
	// on them has them in its plan, so a change to these fields is not a change of the pipeline.
	TimeZone    string `json:"timezone,omitempty"`
	UnicodeCase bool   `json:"unicode_case,omitempty"`
	Collation   string `json:"collation,omitempty"`

	// Logical is Plan.Logical. With Producers, it lets a migration write a Copy that an operator has not kept. A change
	// to these two fields is not a change of the pipeline.
	Logical json.RawMessage `json:"logical,omitempty"`
	// Producers holds Copy.Producers for each optional copy, by its name.
	Producers map[string][]string `json:"producers,omitempty"`

	// Script is Plan.Script, and is set only in a stored definition. A change to it is not a change of the pipeline.
	Script Script `json:"script,omitempty"`

	// Holders is set only in a stored definition, and is nil in those of 250828ac and earlier releases. A change to it
	// is not a change of the pipeline.
	Holders []Holder `json:"holders,omitzero"`

	// History is complete only in a stored definition.
	History
}

// RecordVersions has the versions of the Go functions that compute the parts of a sink's records.
type RecordVersions struct {
	All   string `json:"all,omitempty"`
	Topic string `json:"topic,omitempty"` // only those that choose the topic
}

// SinkFlow returns the name of a sink's Flow.
func SinkFlow(sink string) string { return "sink " + sink }

// SinkNames names the pipeline's sinks.
func (d *Definition) SinkNames() (names []string) {
	for _, f := range d.Flows {
		if _, name := f.Subject(); f.Name == SinkFlow(name) {
			names = append(names, name)
		}
	}
	return names
}

// HasSink reports whether the pipeline has a sink with a name.
func (d *Definition) HasSink(name string) bool {
	flow := SinkFlow(name)
	return slices.ContainsFunc(d.Flows, func(f Flow) bool { return f.Name == flow })
}

// State returns the element of States with a name, or nil.
func (d *Definition) State(name string) *StateDefinition {
	at := sort.Search(len(d.States), func(i int) bool { return d.States[i].Schema.Name >= name })
	if at < len(d.States) && d.States[at].Schema.Name == name {
		return &d.States[at]
	}
	for i := range d.States { // they are not sorted while a definition is being built, or after renames
		if d.States[i].Schema.Name == name {
			return &d.States[i]
		}
	}
	return nil
}

// FeedsState reports whether the records of a source reach any state.
func (d *Definition) FeedsState(source string) bool {
	return slices.ContainsFunc(d.States, func(s StateDefinition) bool {
		return slices.ContainsFunc(s.Paths, func(p Path) bool { return p.Source == source })
	})
}

// Sink returns the element of Sinks with a name, or nil.
func (d *Definition) Sink(name string) *QuerySink {
	if i := slices.IndexFunc(d.Sinks, func(s QuerySink) bool { return s.Name == name }); i >= 0 {
		return &d.Sinks[i]
	}
	return nil
}

// QuerySink describes a sink in SQL, whose destination should hold exactly the rows of its query.
type QuerySink struct {
	Name string `json:"name"`
	// Query is as in QueryPlan.
	Query string `json:"query"`
	// Sources names the sources that feed it.
	Sources []string `json:"sources,omitempty"`
	// Destination names the connector and the table, topic or hash. If it changes, the new destination lacks the rows
	// written so far.
	Destination string `json:"destination"`
	// State names the state that holds the rows which the sink has received, so that a migration can send the
	// difference to those of a new query. It is empty if the sink only appends rows.
	State string `json:"state,omitempty"`
	// Upserts says that State holds the rows by the sink's key.
	Upserts bool `json:"upserts,omitempty"`
	// Columns are the columns of those rows.
	Columns []state.Column `json:"columns,omitempty"`
}

// QueryPlan is the plan that the planner has chosen for a query in SQL.
type QueryPlan struct {
	// Name is that of the view or sink.
	Name string `json:"name"`
	// Query identifies what the query computes, however it is written.
	Query string `json:"query"`
	// Plan is the encoded tree of package algebra.
	Plan json.RawMessage `json:"plan"`
	// Current is the digest that this release gives the same query, if that is not Query. Package upgrade sets it. The
	// plan's text and the ledger go on naming the query by Query.
	Current string `json:"current,omitempty"`
}

// Digest returns the digest by which this release knows the query.
func (q QueryPlan) Digest() string { return cmp.Or(q.Current, q.Query) }

// Equal reports whether both are the same plan of the same query.
func (q QueryPlan) Equal(o QueryPlan) bool {
	return q.Name == o.Name && q.Query == o.Query && string(q.Plan) == string(o.Plan) && q.Current == o.Current
}

// Flow describes a stream or a sink. Stored states stay valid when it changes, but old batches no longer replay
// exactly: the ledger has the digests of sinks, and a stream's name appears in its rejected rows and seeds its random
// numbers.
type Flow struct {
	// Name begins with the kind, as in "sink out".
	Name string `json:"name"`
	// Text describes its steps.
	Text string `json:"text"`
	// Sources names the sources that feed it. If it is empty, any may.
	Sources []string `json:"sources,omitempty"`
}

// Subject decodes the Name of a flow.
func (f Flow) Subject() (kind, name string) {
	kind, name, _ = strings.Cut(f.Name, " ")
	return kind, name
}

// Part describes a source or a static table by its settings.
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

// Setting is one setting of a Part, as text.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	// Policy marks a setting that decides which records are rejected, but does not affect the results of the others.
	Policy bool `json:"policy,omitempty"`
	// Optional marks a setting that a definition can lack although its pipeline has it: see plandiff.MayOmit.
	Optional bool `json:"optional,omitempty"`
	// Items lists the topics or files if Value is such a list, joined by ", ". Items may be added and removed between
	// runs.
	Items []string `json:"items,omitempty"`
}

// NullsSetting names the optional setting that says which cells are null in a table in SQL that reads CSV. Its value is
// NullsByColumn if the table's options say nothing about that.
const (
	NullsSetting  = "nulls"
	NullsByColumn = "default"
)

// StateDefinition describes a state and how it is computed.
type StateDefinition struct {
	Schema state.Schema `json:"schema"`
	// Settings is State.Settings. The definitions of 250828ac and earlier releases lack it.
	Settings OperatorSettings `json:"settings,omitempty"`
	// Paths are the chains of steps that lead to the state, sorted by source.
	Paths []Path `json:"ways,omitempty"`
	// Tables names the static tables that those steps look up.
	Tables []string `json:"tables,omitempty"`
	// Joins names the states in which rows wait before they reach this one, such as those of joins. Their order does
	// not depend on their names.
	Joins []string `json:"joins,omitempty"`
	// Sinks names the sinks that an interval join in Go feeds, sorted. A definition without Settings lacks it.
	Sinks []string `json:"sinks,omitempty"`
	// Unnamed is set for an interval join in Go that has no name of its own. A definition without Settings lacks it.
	Unnamed UnnamedJoin `json:"unnamed,omitzero"`
	// Versions are those of the steps in Go that its rows depend on, sorted by subject.
	Versions []StepVersion `json:"versions,omitempty"`
	// Cells are the kinds of an aggregate's cells (aggcell.Kinds), or nil if they are unknown. They distinguish what the
	// schema does not, such as a mean of integers from a mean of floats.
	Cells []byte `json:"cells,omitempty"`
	// NeedsAllInput says that the state must cover all input of its sources, computed by the same steps, as a view in
	// SQL must. It cannot start empty once the sources have been read from, and a change to its steps requires a
	// rebuild.
	NeedsAllInput bool `json:"whole,omitempty"`
	// KeepsWindows says that the state has UnlimitedRetention, because the user has set none.
	KeepsWindows bool `json:"keeps_windows,omitempty"`
	// HidesOpen is State.HidesOpen.
	HidesOpen bool `json:"hides_open,omitempty"`
	// IndexOf names the view if the state is that of an Index. Such a state is always filled from the view's rows.
	IndexOf string `json:"index_of,omitempty"`
}

// UnnamedJoin has what the name of an unnamed join's state is made of.
type UnnamedJoin struct {
	Kind string `json:"kind"` // such as "left_join"
	Step int    `json:"step"` // counts the steps of the program from 1, in the order of their declaration
}

// Path is one chain of steps from a source to a state.
type Path struct {
	Source string   `json:"source"`
	Steps  []string `json:"steps"`
}

// ConstantRows is the Path.Source of a query in SQL that reads no table. The first batch computes its rows. A table
// may have this name only in a pipeline without such a query.
const ConstantRows = "constant rows"

// SourcesOf returns the sources at which the paths begin, sorted. For paths that may come from SQL, use
// Definition.SourcesOf.
func SourcesOf(paths []Path) []string {
	var all []string
	for _, w := range paths {
		all = append(all, w.Source)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// SourcesOf returns the sources at which some of the definition's paths begin, sorted. It leaves out ConstantRows, unless
// that is the name of a source.
func (d *Definition) SourcesOf(paths []Path) []string {
	return slices.DeleteFunc(SourcesOf(paths), func(source string) bool {
		return source == ConstantRows && !slices.ContainsFunc(d.Sources, func(s Part) bool { return s.Name == source })
	})
}

// Define returns a complete copy of Plan.Definition, with all lists sorted. It has an entry for each source, and for
// the state of each of the schemas.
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
	// A program can add states through the plan of a release, which has no roles.
	d.Roles = d.Roles.Covering(schemas)
	described := make(map[string]*StateDefinition, len(d.States))
	for i := range slices.Backward(d.States) {
		described[d.States[i].Schema.Name] = &d.States[i]
	}
	settings := map[string]OperatorSettings{}
	hidesOpen := map[string]bool{}
	for _, e := range p.Exchanges {
		if process := e.Process(); process != nil {
			settings[process.State.Schema.Name] = e.storedSettings()
		}
		if rows := e.Rows(); rows != nil && rows.HidesOpen {
			hidesOpen[rows.Schema.Name] = true
		}
	}
	d.States = slices.Grow([]StateDefinition(nil), len(schemas))
	for _, s := range sortedByName(schemas) {
		def := StateDefinition{Schema: *s}
		if known := described[s.Name]; known != nil {
			def = *known
			def.Schema = *s
			def.Paths = slices.Clone(def.Paths)
			sorting.Stable(def.Paths, func(a, b Path) int { return strings.Compare(a.Source, b.Source) })
			def.Tables = slices.Compact(slices.Sorted(slices.Values(def.Tables)))
		}
		def.Settings = settings[s.Name]
		def.HidesOpen = hidesOpen[s.Name]
		d.States = append(d.States, def)
	}
	return d
}

// sortedByName returns pointers to the schemas, which are far cheaper to sort than their definitions.
func sortedByName(schemas []state.Schema) []*state.Schema {
	all := make([]*state.Schema, len(schemas))
	for i := range schemas {
		all[i] = &schemas[i]
	}
	sorting.Sort(all, func(a, b *state.Schema) int { return strings.Compare(a.Name, b.Name) })
	return all
}
