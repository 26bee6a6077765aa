package command

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/change/plandiff"
)

// stepRow describes a step of a migration, or a difference that needs a decision. Only Action and What are always set.
type stepRow struct{ Action, What, Differs, Was, Is, Means string }

// stepRows lists the steps, then the differences that no decision settles.
func stepRows(m *migrate.Result) (rows []stepRow) {
	for _, s := range m.Steps {
		row := stepRow{Action: s.Action, What: s.What(), Means: s.Means}
		if d := s.Difference; d != nil {
			row.Differs = d.Aspect
			row.Was = d.Was
			row.Is = d.Is
		} else if s.Old != "" {
			row.Was, row.Is = s.Old, s.Name
		}
		rows = append(rows, row)
	}
	for _, d := range m.Open {
		means := d.Means
		if means == "" && len(d.States) > 0 {
			means = "it changes the rows of " + strings.Join(d.States, ", ")
		}
		rows = append(rows, stepRow{"decide", d.Subject(), d.Aspect, d.Was, d.Is, means})
	}
	return rows
}

const (
	reportWidth  = 100
	actionColumn = len(plandiff.ActionBackfill) + 2
)

// stepReport describes rows in lines that fit a terminal.
func stepReport(rows []stepRow) string {
	var b strings.Builder
	indent := strings.Repeat(" ", actionColumn)
	for _, r := range rows {
		action, _, _ := strings.Cut(r.Action, " ") // What names the kind
		wrapAfter(&b, fmt.Sprintf("%-*s", actionColumn, action), strings.TrimSuffix(r.What+": "+r.Differs, ": "))
		wrapAfter(&b, indent+"was: ", r.Was)
		wrapAfter(&b, indent+"is:  ", r.Is)
		wrapAfter(&b, indent, r.Means)
	}
	return b.String()
}

// wrapAfter writes text after a prefix, and continues at the same column where a line is full. It writes nothing for no text.
func wrapAfter(b *strings.Builder, prefix, text string) {
	if text == "" {
		return
	}
	line, empty := prefix, true
	for word := range strings.SplitSeq(safetext.EscapeLine(text), " ") {
		switch {
		case empty:
		case utf8.RuneCountInString(line+word) >= reportWidth:
			b.WriteString(line + "\n")
			line = strings.Repeat(" ", len(prefix))
		default:
			line += " "
		}
		line, empty = line+word, false
	}
	b.WriteString(line + "\n")
}
