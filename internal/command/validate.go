package command

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/safetext"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/state"
)

func validateCommand(a *app) *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use:   "validate FILE",
		Short: "Check a pipeline and explain its plan; nothing is started",
		Long: "validate checks a pipeline and prints what it declares, in which stages it runs, and what is kept for how long.\n" +
			"Nothing is started and no server is asked: tridentd doctor does that.",
		RunE: func(_ *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			t, err := a.target(args, "")
			if err != nil {
				return err
			}
			if format == FormatTable {
				return explain(safetext.NewWriter(a.out), t.Plan)
			}
			return explainRows(a.out, t.Plan, format)
		},
	}
	FormatFlag(cmd, &format)
	return cmd
}

// explain prints a plan for people.
func explain(w io.Writer, pl *plan.Plan) error {
	var err error
	print := func(format string, args ...any) {
		if err == nil {
			_, err = fmt.Fprintf(w, format+"\n", args...)
		}
	}
	print("pipeline %s", pl.Name)
	for _, l := range pl.Lines {
		print("%s", l)
	}
	x := pl.Explain(plan.DefaultShards)
	for _, part := range []struct {
		title   string
		remarks []plan.Remark
	}{{"how it runs", x.Stages}, {"what is kept", x.Kept}, {"what is guaranteed outside", x.Guarantees}} {
		if len(part.remarks) == 0 {
			continue
		}
		width := 0
		for _, r := range part.remarks {
			width = max(width, len(r.What))
		}
		print("\n%s", part.title)
		for _, r := range part.remarks {
			print("  %-*s  %s", width, r.What, r.Says)
		}
	}
	return err
}

var explainColumns = []state.Column{{Name: "part", Type: "string"}, {Name: "what", Type: "string"}, {Name: "says", Type: "string"}}

// explainRows prints a plan for programs: a row for each line.
func explainRows(w io.Writer, pl *plan.Plan, format string) error {
	var table [][]value.Value
	row := func(part, what, says string) {
		table = append(table, []value.Value{value.StringOf(part), value.StringOf(what), value.StringOf(says)})
	}
	for _, l := range pl.Lines {
		row("declared", "", l)
	}
	x := pl.Explain(plan.DefaultShards)
	for part, remarks := range [][]plan.Remark{x.Stages, x.Kept, x.Guarantees} {
		for _, r := range remarks {
			row([]string{"stage", "kept", "guarantee"}[part], r.What, r.Says)
		}
	}
	return printRows(NewPrinter(format, w), explainColumns, table)
}
