package sqlexpr

import (
	"regexp"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file notes what calls and casts assume of a database's settings. A tree cannot show that, because its constants
// have been folded.

// rangesOfTimes are the opaque types whose texts contain dates.
var rangesOfTimes = []string{"daterange", "tsrange", "tstzrange", "datemultirange", "tsmultirange", "tstzmultirange"}

// assumeCaseRules notes whether a function or an operator depends on case rules.
func (b *Binder) assumeCaseRules(name string, args ...sqlfunc.Value) {
	if sqlfunc.UsesCaseRules(name) {
		b.Assume(Assumption{Kind: SameCaseRules})
	}
	if b.Locale.ApproximatesICU(name, args...) {
		b.Assume(Assumption{Kind: ExactICU})
	}
}

// assumeStyles notes the settings that decide how PostgreSQL writes some values as text.
func (b *Binder) assumeStyles(values ...sqlfunc.Value) {
	types := sqlfunc.Types(values)
	for i := 0; i < len(types); i++ { // the types of fields are appended
		t := types[i].Elem()
		switch {
		case t.IsTime(), t.IsOpaque() && slices.Contains(rangesOfTimes, t.Name()):
			b.Assume(Assumption{Kind: DefaultStyle, Of: "datestyle"})
		case t.Is(sqlfunc.Interval):
			b.Assume(Assumption{Kind: DefaultStyle, Of: "intervalstyle"})
		case t.Is(sqlfunc.Bytea):
			b.Assume(Assumption{Kind: DefaultStyle, Of: "bytea_output"})
		case t.IsFloat():
			b.Assume(Assumption{Kind: DefaultStyle, Of: "extra_float_digits"})
		case b.composite(t) != nil:
			for _, f := range b.composite(t).Fields {
				if !slices.Contains(types, f.Type) {
					types = append(types, f.Type)
				}
			}
		case t.IsOpaque():
			b.Assume(Assumption{Kind: DefaultStyle, Of: t.BaseName()})
		}
	}
}

// intervalInput says that a leading minus applies only to the first field of an interval, as in '-1 day 2 hours'. Under
// intervalstyle = sql_standard, it applies to all fields if no other has a sign.
var intervalInput = Assumption{Kind: DefaultStyle, Of: "interval input"}

// onlyLeadingMinus matches the intervals that intervalInput affects.
var onlyLeadingMinus = regexp.MustCompile(`(?i)^[\s@]*-\s*[\d.][\d.:-]*([a-z\s,]+[\d.][\d.:-]*)+[a-z\s]*$`)

// assumeLiteralStyle notes intervalInput for a literal that it affects. The literal's type is not known yet.
func (b *Binder) assumeLiteralStyle(text string) {
	if !onlyLeadingMinus.MatchString(text) {
		return
	}
	if _, err := pgtext.ParseInterval(text, "second"); err == nil {
		b.Assume(intervalInput)
	}
}

// assumeInputStyle notes intervalInput for a cast, unless assumeLiteralStyle has seen its text.
func (b *Binder) assumeInputStyle(from, to sqlfunc.Type) {
	isLiteral := from == sqlfunc.Unknown && !to.Array
	if to.Elem().Is(sqlfunc.Interval) && sqlfunc.IsCollatable(from) && !isLiteral {
		b.Assume(intervalInput)
	}
}
