package changeplan

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/tridentd/tridentd/internal/base/safetext"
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

// lossLines lists the losses, or says that there are none.
func (p *Plan) lossLines() (lines []string) {
	for _, l := range p.Losses {
		lines = append(lines, "loss: "+l.String())
	}
	if lines == nil {
		return []string{"nothing is lost"}
	}
	return lines
}

// Table describes the plan for people: a row for each subject that the change affects, and then the losses. It is empty
// if nothing changes.
func (p *Plan) Table() string {
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, part := range p.Parts {
		details := part.Details
		if details == nil && part.Outcome == Changed {
			details = []string{"its rows are kept, and the edit applies from now on"}
		}
		if !part.Since.IsZero() {
			details = append(slices.Clip(details), "it has only the input that was read after "+part.Since.Format(time.RFC3339))
		}
		lead := string(part.Outcome) + "\t" + safetext.EscapeLine(part.Subject.String())
		for _, text := range details {
			fmt.Fprintf(table, "%s\t%s\n", lead, safetext.EscapeLine(text))
			lead = "\t"
		}
	}
	_ = table.Flush() // a strings.Builder does not fail
	isOpen := slices.ContainsFunc(p.Parts, func(part Part) bool { return part.Outcome == Undecided })
	if isOpen || b.Len() == 0 && len(p.Losses) == 0 {
		return b.String()
	}
	for _, line := range p.lossLines() {
		b.WriteString(safetext.EscapeLine(line) + "\n")
	}
	return b.String()
}
