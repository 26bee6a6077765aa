package changeplan

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// Changes says what happens to the subjects that the change affects, in a line each.
func (p *Plan) Changes() (lines []string) {
	for _, part := range p.Parts {
		for _, text := range part.Details {
			lines = append(lines, part.Subject.String()+": "+text)
		}
	}
	return lines
}

// maxNamesShown limits the subjects that a line of a refusal names. The table and the JSON of a plan have them all.
const maxNamesShown = 10

// statement says the same thing about some subjects.
type statement struct {
	subjects []Subject
	outcome  Outcome
	text     string
}

// statements gives each cause once.
type statements []statement

func (all *statements) add(s Subject, outcome Outcome, text string) {
	at := slices.IndexFunc(*all, func(o statement) bool { return o.outcome == outcome && o.text == text })
	if at < 0 {
		*all = append(*all, statement{[]Subject{s}, outcome, text})
	} else if own := &(*all)[at]; !slices.Contains(own.subjects, s) {
		own.subjects = append(own.subjects, s)
	}
}

// list names at most limit subjects, as in "view a" or "each of views a, b, sink c and 7 more".
func list(subjects []Subject, limit int) string {
	if len(subjects) == 1 {
		return subjects[0].String()
	}
	var words []string
	for i, s := range subjects {
		switch {
		case i == limit:
			return "each of " + phrase.And(append(words, fmt.Sprintf("%d more", len(subjects)-limit)))
		case i > 0 && subjects[i-1].Kind == s.Kind:
			words = append(words, s.Name)
		case i+1 < len(subjects) && subjects[i+1].Kind == s.Kind:
			words = append(words, s.Kind+"s "+s.Name)
		default:
			words = append(words, s.String())
		}
	}
	return "each of " + phrase.And(words)
}

// known returns those of some subjects that the user has named, or all if there is none.
func (p *Plan) known(subjects []Subject) []Subject {
	named := lists.Filter(subjects, func(s Subject) bool { return s.Kind != plandiff.State || p.roles.Is(s.Name, plan.RoleNamed) })
	if len(named) == 0 {
		return subjects
	}
	return named
}

func (p *Plan) lines(all statements, limit int) []string {
	return lists.Map(all, func(s statement) string {
		return list(lists.Map(p.known(s.subjects), p.InStream), limit) + ": " + s.text
	})
}

// InStream describes the state of a join or of another step by its stream. It leaves any other subject as it is.
func (p *Plan) InStream(s Subject) Subject {
	kinds := map[plan.Role]string{plan.RoleJoin: "a join in stream", plan.RoleStep: "a step in stream"}
	if id := p.roles[s.Name]; s.Kind == plandiff.State && kinds[id.Role] != "" {
		return Subject{kinds[id.Role], id.Owner}
	}
	return s
}

func (p *Plan) lossLines(losses []Loss, lead string, limit int) (lines []string) {
	var all statements
	for _, l := range losses {
		all.add(p.InStream(l.Subject), "", l.Text)
	}
	for _, s := range all {
		lines = append(lines, lead+list(s.subjects, limit)+" "+s.text)
	}
	return lines
}

// Incompatible begins the refusal of differences that no decision settles.
const Incompatible = "the pipeline has changed, and its stored state is incompatible:"

// Obstacle returns the open differences or else the undecided losses as an error, or nil if there are none.
func (p *Plan) Obstacle() error {
	heading, lines := "the change would lose results:", p.lossLines(p.Undecided(), "", maxNamesShown)
	switch {
	case len(p.open) > 0:
		heading, lines = Incompatible, p.lines(p.open, maxNamesShown)
	case lines == nil:
		return nil
	case slices.ContainsFunc(p.Undecided(), func(l Loss) bool { return l.What == History || l.What == Unreproduced }):
		heading = "the change needs earlier input, which cannot be replayed as it was:"
	}
	return errors.New(heading + "\n  " + strings.Join(lines, "\n  "))
}

// changes describes the parts that the change affects.
func (p *Plan) changes() (all statements) {
	for _, part := range p.Parts {
		if part.Details == nil && part.Outcome == Changed {
			all.add(part.Subject, part.Outcome, "its rows are kept, and the edit applies from now on")
		}
		for _, text := range part.Details {
			all.add(part.Subject, part.Outcome, text)
		}
		if !part.Since.IsZero() {
			all.add(part.Subject, part.Outcome, "it has only the input that was read after "+part.Since.Format(time.RFC3339))
		}
	}
	return all
}

// consequences says what becomes of the earlier results and of the sinks, and what is lost.
func (p *Plan) consequences(limit int) []string {
	lines := p.lines(p.sinks, limit)
	if p.keepsCounts {
		lines = append(lines, "where rows are kept, earlier input stays counted, even the records that the edit would filter out")
	}
	if len(p.Losses) == 0 {
		return append(lines, "nothing is lost")
	}
	return append(lines, p.lossLines(p.Losses, "loss: ", limit)...)
}

// DescribeSink adds what becomes of the output of a sink.
func (p *Plan) DescribeSink(name, text string) { p.sinks.add(Subject{plandiff.Sink, name}, "", text) }

// Table describes the plan for people: a row for each change, and then its consequences. It is empty if nothing changes.
func (p *Plan) Table() string {
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, s := range p.changes() {
		subjects := p.known(s.subjects)
		if len(subjects) > 2 { // their names would widen the column for all rows
			fmt.Fprintf(table, "%s\t%s\n", s.outcome, safetext.EscapeLine(list(subjects, -1)+": "+s.text))
			continue
		}
		for _, subject := range subjects {
			fmt.Fprintf(table, "%s\t%s\t%s\n", s.outcome, safetext.EscapeLine(subject.String()), safetext.EscapeLine(s.text))
		}
	}
	_ = table.Flush() // a strings.Builder does not fail
	if len(p.open) > 0 || b.Len() == 0 && len(p.Losses) == 0 {
		return b.String()
	}
	for _, line := range p.consequences(-1) {
		b.WriteString(safetext.EscapeLine(line) + "\n")
	}
	return b.String()
}
