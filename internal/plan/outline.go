package plan

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Outline lists what a pipeline in SQL declares, and says which operators and states serve each declaration. Messages
// and the console use it to name the user's tables and views in place of the plan's internals. No result depends on it.
//
// A pipeline in YAML or Go names its streams and states itself, and has no outline. All methods accept nil.
type Outline struct {
	// File is the name of the file, without its directory.
	File string
	// Relations are in the order of the file.
	Relations []*Relation
	// Internals lists each operator after its inputs, and then the indexes.
	Internals []*Internal
	// Settings describe what applies to the whole pipeline, a line each.
	Settings []string
}

// RelationKind says which statement declares a Relation.
type RelationKind string

// The kinds of relation.
const (
	KindTable            RelationKind = "table"
	KindView             RelationKind = "view"
	KindMaterializedView RelationKind = "materialized view"
	KindSink             RelationKind = "sink"
)

// Relation is a table, a view or a sink.
type Relation struct {
	// Name is also the name of a table's Source, of a sink's Sink, and of the state of a relation that is Stored.
	Name string
	Kind RelationKind
	Line int
	// Connector is that of a table or a sink, such as "kafka".
	Connector string
	// Query is the text of the query as it is written, and empty for a table. It never includes a connector's options,
	// which can hold secrets.
	Query   string
	Columns []RelationColumn
	// Reads lists the tables and views that the query names, sorted.
	Reads []string
	// Details describe how a table is read, a line each.
	Details []string
	// Stored says that a state holds its rows.
	Stored bool
	// OnRead is empty, except for a materialized view that cannot be maintained entirely. It then says so, with the
	// reason, in words that follow "is". ComputedFrom names the relations and the Parts that its readers read.
	OnRead       string
	ComputedFrom []string
	// Parts names the views that are stored only for the readers of a materialized view. They are not Relations.
	Parts []string
	// Unreadable, if it is not empty, says why no query can read it, in words that follow its name. Remedy then says
	// what to do.
	Unreadable, Remedy string
	// Hidden and Refused are two reasons why a relation is Unreadable in a plan with an Import. A Hidden relation
	// exists only as the input of other relations, and a Refused one has an error.
	Hidden, Refused bool
	// Held says why a sink is Refused. It keeps its record of what it has written, and catches up when it returns.
	Held string
	// Imported says that it comes from an Import, and not from the file.
	Imported bool
	// Costs has the costly steps of a materialized view or a sink, and Methods describes its plan. Both leave out the
	// materialized views that it reads.
	Costs   []Cost
	Methods Methods
}

// RelationColumn is a column of a Relation. Its Type is spelled as in SQL.
type RelationColumn struct {
	Name, Type string
	PrimaryKey bool
}

// IsComputed reports whether the relation is a view that only an ad hoc query can read.
func (r *Relation) IsComputed() bool { return !r.Stored && r.Unreadable == "" }

// Label names the relation in a message, as in "view revenue".
func (r *Relation) Label() string { return r.noun() + " " + r.Name }

func (r *Relation) noun() string {
	if r.Kind == KindMaterializedView {
		return string(KindView)
	}
	return string(r.Kind)
}

// Internal is an operator or an index.
type Internal struct {
	// Name is that of its exchange.
	Name string
	// Helpers names its other exchanges, as far as they are not named after one of its States.
	Helpers []string
	// Role says what it computes in the words of SQL, such as "GROUP BY". It is empty for the operator that stores the
	// rows of a table or a view, or that passes rows to a sink.
	Role   string
	States []string
	// Serves names the relations that need it, in the order of the file. Queries share an operator if they have an equal
	// part. A plain view has no operators: they serve the materialized views and the sinks that read it.
	Serves []string
	// Bounded says what to write so that its states do not grow with a stream. It may be empty.
	Bounded string
}

// Relation returns the relation with a name, or nil.
func (o *Outline) Relation(name string) *Relation {
	if o == nil {
		return nil
	}
	if i := slices.IndexFunc(o.Relations, func(r *Relation) bool { return r.Name == name }); i >= 0 {
		return o.Relations[i]
	}
	return nil
}

// ComputedOnRead names the materialized views that are not stored.
func (o *Outline) ComputedOnRead() (names []string) {
	if o == nil {
		return nil
	}
	for _, r := range o.Relations {
		if r.OnRead != "" {
			names = append(names, r.Name)
		}
	}
	return names
}

// InternalOf returns the operator or the index that an exchange or a state belongs to. It returns nil for the engine's
// own states, such as _rejected, and for those of another plan.
func (o *Outline) InternalOf(name string) *Internal {
	if o == nil {
		return nil
	}
	for _, x := range o.Internals {
		if x.Name == name || slices.Contains(x.States, name) || slices.Contains(x.Helpers, name) {
			return x
		}
	}
	return nil
}

// InternalsOf returns the operators and the indexes that serve a relation.
func (o *Outline) InternalsOf(relation string) (all []*Internal) {
	if o == nil {
		return nil
	}
	for _, x := range o.Internals {
		if slices.Contains(x.Serves, relation) {
			all = append(all, x)
		}
	}
	return all
}

// maxNamed is the most relations that the label of an operator lists.
const maxNamed = 12

// Label describes a relation, an exchange or a state to users, as in "table orders" or "the GROUP BY in view revenue".
// It returns any other name as it is.
func (o *Outline) Label(name string) string {
	if r := o.Relation(name); r != nil {
		return r.Label()
	}
	switch x := o.InternalOf(name); {
	case x == nil:
		return name
	case x.Role == "":
		return o.List(x.Serves)
	case len(x.Serves) > maxNamed:
		return fmt.Sprintf("the %s in %s and %d other queries", x.Role, o.List(x.Serves[:1]), len(x.Serves)-1)
	default:
		return "the " + x.Role + " in " + o.List(x.Serves)
	}
}

// List names some of the outline's relations, as in "table orders and views best and revenue".
func (o *Outline) List(relations []string) string {
	var groups []string
	for _, kind := range []RelationKind{KindTable, KindView, KindSink} {
		var names []string
		for _, name := range relations {
			if o.Relation(name).noun() == string(kind) {
				names = append(names, name)
			}
		}
		switch {
		case len(names) == 1:
			groups = append(groups, string(kind)+" "+names[0])
		case len(names) > 1:
			groups = append(groups, string(kind)+"s "+phrase.And(names))
		}
	}
	return phrase.And(groups)
}
