package command

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/server"
)

// causesInLine is how many causes of rejected rows the last line of a run shows.
const causesInLine = 3

// printSummary prints the end of a run: what is still open, the mirrors that are behind, and then the last line, which
// begins with figures.
func printSummary(w io.Writer, figures string, st *engine.Status, words *plan.Outline) {
	for _, o := range st.Open {
		o.State = words.Label(o.State)
		fmt.Fprintln(w, o.String())
	}
	if advice := drainAdvice(st.Open); advice != "" {
		fmt.Fprintln(w, advice)
	}
	for _, m := range st.Mirrors {
		if m.Pending && !st.Failing {
			fmt.Fprintln(w, behindText(&m))
		}
	}
	for _, v := range st.FailedViews {
		fmt.Fprintln(w, safetext.EscapeLine(failedViewText(server.FailedView(v))))
	}
	var total int64
	var causes []string
	for i, r := range st.Rejected {
		total += r.Count
		if i < causesInLine {
			causes = append(causes, rejectionsText(server.RejectedStatus(r)))
		}
	}
	if more := len(st.Rejected) - causesInLine; more > 0 {
		causes = append(causes, "and "+phrase.Count(int64(more), "other cause", "other causes"))
	}
	if total > 0 {
		figures += fmt.Sprintf("  %s rejected: %s", phrase.Int(total), strings.Join(causes, "; "))
	}
	fmt.Fprintln(w, figures)
}

// drainAdvice says what --drain would do with what is open. It returns "" if it would release nothing.
func drainAdvice(open []engine.OpenWindows) string {
	open = slices.DeleteFunc(slices.Clone(open), func(o engine.OpenWindows) bool { return o.DrainsTo.IsZero() })
	if len(open) == 0 {
		return ""
	}
	last := slices.MaxFunc(open, func(a, b engine.OpenWindows) int { return a.DrainsTo.Compare(b.DrainsTo) })
	return fmt.Sprintf("A later run continues these when more input arrives. Add --drain only if the input has ended:\n"+
		"it moves the watermark ahead to %s, which closes windows and fires timers early,\n"+
		"and records that arrive afterwards with an earlier time are late.", last.DrainsTo.Format(time.RFC3339Nano))
}

// maxResultNames is how many results the end of a bounded run names.
const maxResultNames = 10

// printResultNames says what a run has computed, and how to read it. printSummary has named the views that fail.
func printResultNames(w io.Writer, pl *plan.Plan, st *engine.Status) {
	title, names := resultNames(pl)
	for _, failed := range st.FailedViews {
		names = slices.DeleteFunc(names, func(name string) bool { return name == failed.Name })
	}
	if len(names) == 0 {
		return
	}
	advice := pl.Speller().Sprintf("Read one %s", cmdline.Query.For(names[0]).By())
	if more := len(names) - maxResultNames; more > 0 {
		names = append(names[:maxResultNames], fmt.Sprintf("and %d more", more))
	}
	fmt.Fprintf(w, "\n%s: %s\n%s\n", title, safetext.EscapeLine(strings.Join(names, ", ")), safetext.EscapeLine(advice))
}

// resultNames returns the readable views of a pipeline in SQL, or its tables if it has no view. For other pipelines it
// returns the states that the user has named.
func resultNames(pl *plan.Plan) (title string, names []string) {
	if pl.Outline == nil {
		roles := pl.Roles()
		for _, s := range compute.SchemasOf(pl) {
			if s.Kind != "opaque" && roles.Is(s.Name, plan.RoleNamed) && !plan.IsEngineState(s.Name) {
				names = append(names, s.Name)
			}
		}
		return "States", names
	}
	var tables, views []string
	for _, r := range pl.Outline.Relations {
		switch {
		case r.Unreadable != "":
		case r.Kind == plan.KindTable:
			tables = append(tables, r.Name)
		default:
			views = append(views, r.Name)
		}
	}
	if len(views) == 0 {
		return "Tables", tables
	}
	return "Views", views
}

func failedViewText(v server.FailedView) string {
	return fmt.Sprintf("view %s cannot be read: %v", v.Name, &failing.Error{Rows: v.Rows, Where: v.Row, Cause: v.Cause})
}

// behindText describes a mirror that lacks the last offsets at the end of a run.
func behindText(m *engine.MirrorStatus) string {
	cause := "no answer in time"
	if m.Err != nil {
		cause = m.Err.Error()
	}
	return fmt.Sprintf("offsets not mirrored to %s; the results are committed, and the next run tries again: %s", m.Name, cause)
}

// rejectionsText describes the rejected rows of one cause.
func rejectionsText(r server.RejectedStatus) string {
	text := fmt.Sprintf("%s %s in %s", phrase.Int(r.Count), r.Kind, r.Step)
	if r.DeadLetters {
		text += " (dead letters)"
	}
	if r.Count > 1 {
		text += ", first"
	}
	text += " at " + r.Location + ": " + r.Cause
	if r.Remedy != "" {
		text += " (" + r.Remedy + ")"
	}
	return text
}
