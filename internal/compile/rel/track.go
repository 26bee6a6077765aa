package rel

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Track adds to each row of side 0 the outcomes of conditions on a moving value, and replaces the row when one of them
// changes. The moving value is the batch timestamp, or else the only row of side 1. Results has the outcomes.
type Track struct {
	Shuffle
	// Tests are the conditions. Each reads its Input.Args as sqlfunc.ForecastArgument. Unless ByTimer is set, it compares
	// argument 0 with a bound, which is an expression over the clock or else the argument of side 1. With ByTimer,
	// a test may also be a value of another type.
	Tests []*scalar.Expr
	// ByTimer gives each row a timer for its next change, instead of ordering the rows by their compared values.
	ByTimer bool `json:",omitempty"`
	// Required is the number of leading Tests without which all readers drop the row.
	Required int `json:",omitempty"`
	// KeepsCodes stores each failure with its SQLSTATE.
	KeepsCodes bool `json:",omitempty"`
}

// OutcomeName is the name of each of the Results of a Track.
const OutcomeName = "#outcome"

// FollowsClock reports whether the moving value is the batch timestamp.
func (t *Track) FollowsClock() bool {
	return !slices.ContainsFunc(t.Inputs, func(in *Input) bool { return in.Side == 1 })
}

// Uses implements Node.
func (t *Track) Uses() Uses {
	u := t.Exchange.Uses()
	u.Exprs = append(u.Exprs, t.Tests...)
	return u
}

func (t *Track) derive(d *Deriver) Properties {
	p := d.results(&t.Exchange)
	p.Producers = []Operator{t}
	p.Key, p.Unique = d.carriedKey(&t.Shuffle, 0)
	return p
}

func (t *Track) text(p *printer) string { return p.exprs(t.Tests...) + p.flag("by timer", t.ByTimer) }
