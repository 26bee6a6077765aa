package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
)

// Progress is the usage of a batch or a fill, with one element for each stage that has begun.
type Progress []effort.Usage

// Add merges the progress of a concurrent part of the same batch, such as a cluster's slot, into p, and returns the
// result.
func (p Progress) Add(part Progress) Progress {
	for _, u := range part {
		i := slices.IndexFunc(p, func(other effort.Usage) bool { return other.Stage == u.Stage })
		if i < 0 {
			p = append(p, u)
			continue
		}
		p[i].Add(u)
	}
	return p
}

// Busiest returns the stage that has taken the most time, or the zero value if none has begun.
func (p Progress) Busiest() effort.Usage {
	if len(p) == 0 {
		return effort.Usage{}
	}
	return slices.MaxFunc(p, func(a, b effort.Usage) int { return cmp.Compare(a.Worked, b.Worked) })
}

// Current returns the busiest of the active stages, or the zero value if there is none.
func (p Progress) Current() effort.Usage {
	active := slices.DeleteFunc(slices.Clone(p), func(u effort.Usage) bool { return !u.Active })
	return active.Busiest()
}

// StageName returns the name of a source, an exchange or a persist. A helper exchange has the name of its operator.
func StageName(p *plan.Plan, stage int) string {
	if stage < len(p.Sources) {
		return p.Sources[stage].ID
	}
	i := stage - len(p.Sources)
	if i >= len(p.Exchanges) {
		return p.Persists[i-len(p.Exchanges)].Name
	}
	for p.Exchanges[i].Helper && i+1 < len(p.Exchanges) {
		i++
	}
	return p.Exchanges[i].Name
}

// Describe names the step that a stage of p spends its time on, as in "the join in view pairs (shop.sql:7)". The outline
// is that of the whole pipeline, which the plan of a fill lacks. It is nil for YAML and Go.
func Describe(p *plan.Plan, o *plan.Outline, u effort.Usage) string {
	name, isSource := StageName(p, u.Stage), u.Stage < len(p.Sources)
	var text string
	switch x := o.InternalOf(name); {
	case o == nil && isSource:
		text = "source " + name
	case o == nil || x == nil && !isSource:
		text = "operator " + name
	case isSource:
		text = "reading " + o.Label(name)
	default:
		text = o.Label(name)
		if x.Role == "" {
			text = "writing " + text
		} else if o.Relation(name) != nil { // the last operator of a view has its name
			text = "the " + x.Role + " in " + text
		}
		text += fmt.Sprintf(" (%s:%d)", o.File, o.Relation(x.Serves[0]).Line)
	}
	if u.Expander != "" && u.Expanded >= u.Rows()-u.Rows()/10 { // nearly all rows are those of one view
		return "the expansion of lists in " + u.Expander + ", after " + text
	}
	return text
}

// Summarize is Describe with the time and the rows of the stage.
//
// The stage of a table also runs the steps of its readers up to their first operators, and those are not timed
// separately. So a view is charged only with the rows that it has produced itself.
func Summarize(p *plan.Plan, o *plan.Outline, u effort.Usage) string {
	text := fmt.Sprintf("%s has taken %s, examined %s and emitted %s", Describe(p, o, u),
		u.Worked.Round(100*time.Millisecond), phrase.Count(u.Examined, "row", "rows"), phrase.Int(u.Emitted))
	if runsReaders(p, o, u.Stage) {
		text += ", including the filters and expressions of all that reads it"
	}
	if u.Expanded > u.Examined/100 {
		text += fmt.Sprintf("; %s of the examined rows come from lists in %s", phrase.Int(u.Expanded), u.Expander)
	}
	return text
}

// runsReaders reports whether a stage passes the rows of a table to the queries that read it.
func runsReaders(p *plan.Plan, o *plan.Outline, stage int) bool {
	table := o.Relation(StageName(p, stage))
	if table == nil || table.Kind != plan.KindTable {
		return false
	}
	if stage < len(p.Sources) {
		return !table.Stored
	}
	return p.Exchanges[stage-len(p.Sources)].Next != nil
}
