// Package plandiff compares a pipeline's stored definition with its new one. It reports what each difference means for
// the existing states, and whether the user's decisions resolve it.
//
// A difference that changes the meaning or the encoding of an existing state is never applied automatically: it stays
// open until the user accepts it or rebuilds the state. The package does no I/O.
package plandiff

import (
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/plan"
)

// Need is the kind of decision that a difference requires from the user.
type Need uint8

const (
	Nothing Need = iota // a compatible change
	Accept              // kept states mean something else from now on
	Rebuild             // the stored rows cannot be read under the new declaration
	Rename              // a removed part and a new one appear to be the same
	Convert             // the stored values of a Go type need a function of the user
)

// String is the need in a word.
func (n Need) String() string {
	return [...]string{"nothing", "accept", "rebuild", "rename", "convert"}[n]
}

// The kinds of parts.
const (
	Source = "source"
	Table  = "table"
	State  = "state"
	Sink   = "sink"
)

// BackAgain is the Aspect of a state that returns to the pipeline while the store still has its rows.
const BackAgain = "back again"

// Difference is one thing in which two definitions differ.
type Difference struct {
	Kind, Name string
	// Aspect says how the part differs, such as "added", "removed", "input", "step 2 from lines" or "columns".
	Aspect  string
	Was, Is string // empty where there is nothing
	Need    Need
	States  []string // the kept states that it touches; for a state, itself
	// Means describes the effect of the difference if the pipeline continues with it.
	Means string
	// Like is the removed part that an added one looks like.
	Like string
	// Order is set for a state whose aggregates are edited, and all keep their values. It holds the previous
	// position of each.
	Order []int
	// Type is set if a Go type that the state stores has been edited.
	Type *TypeEdit
	// Renamed lists the fields or columns that get the values of others if the difference is accepted.
	Renamed []shape.Rename
	// Retypes says that a column of the source has another type in SQL.
	Retypes bool
	// Sink names the sink in SQL whose rows the state holds. Messages name that instead.
	Sink string
	// KeepsRetractions says that the state can still compute the retractions of its rows if the difference is accepted.
	KeepsRetractions bool
	// NeedsEmptyStart says that only Decisions.StartEmpty settles the difference of a sink.
	NeedsEmptyStart bool
	// IsOfUpgrade says that the release has changed, not the pipeline. The difference is accepted without a decision.
	IsOfUpgrade bool
}

// Subject names what differs, with its kind.
func (d *Difference) Subject() string {
	kind, name := d.KindAndName()
	return kind + " " + name
}

// KindAndName returns the two parts of Subject.
func (d *Difference) KindAndName() (kind, name string) {
	if d.Sink != "" {
		return Sink, d.Sink
	}
	return d.Kind, d.Name
}

// String is the difference in a line.
func (d *Difference) String() string { return d.Subject() + ": " + d.Text() }

// Text returns what follows the subject in String.
func (d *Difference) Text() string {
	text, feeds := d.describe()
	return text + feeds
}

// describe returns Text, split where the list of affected states begins, if there is one.
func (d *Difference) describe() (text, feeds string) {
	text = d.Aspect
	switch {
	case d.Was != "" && d.Is != "":
		text += ": was " + d.Was + ", is " + d.Is
	case d.Was != "":
		text += ": was " + d.Was
	case d.Is != "":
		text += ": " + d.Is
	}
	means := ""
	if d.Means != "" {
		means = "; " + d.Means
	}
	if d.Kind != State && len(d.States) > 0 && d.Need != Nothing {
		return text, encodeFeeds(d.States) + means
	}
	return text + means, ""
}

// Compare lists the differences, sources first, each kind by name. Both definitions are as plan.Plan.Define returns them.
func Compare(was, is plan.Definition) []Difference {
	c := comparison{was: was, is: is, like: map[string]string{}}
	c.parts(Source, was.Sources, is.Sources)
	c.parts(Table, was.Tables, is.Tables)
	c.states()
	return c.all
}

type comparison struct {
	was, is plan.Definition
	like    map[string]string // by a new source: the one that is gone and reads the same
	all     []Difference
}

func (c *comparison) add(d Difference) { c.all = append(c.all, d) }
