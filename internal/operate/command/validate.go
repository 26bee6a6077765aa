package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func validateCommand(a *app) *cobra.Command {
	var format string
	var database bool
	cmd := &cobra.Command{
		Use:   a.help.usage("validate"),
		Short: "Check " + a.help.choose("a pipeline's file", "a pipeline") + ", and describe it; nothing is started",
		Long: "validate checks a pipeline and prints what it declares, what it keeps for how long, and what can grow.\n" +
			"It starts nothing and contacts no server; " + a.help.program + " doctor checks the servers." +
			onlyIf(a.help.readsFiles, "\n\n"+
				"With --database, it instead checks the views that the file follows, and exits with status 1 if one cannot be\n"+
				"followed. That only reads the database's catalog and needs no replication, so it can run on a test database in CI."),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			t, err := a.target(args, "")
			if err != nil {
				return err
			}
			switch {
			case database:
				return validateFollowed(cmd.Context(), a.out, t.Plan, format)
			case format != FormatTable:
				return explainRows(a.out, t.Plan, format)
			case a.words() != nil:
				return explainOutline(safetext.NewWriter(a.out), t.Plan)
			}
			return explain(safetext.NewWriter(a.out), t.Plan)
		},
	}
	FormatFlag(cmd, &format)
	cmd.Flags().BoolVar(&database, "database", false, "check that each matching view of the file's database can be followed")
	if !a.help.readsFiles {
		hideFlags(cmd, "database")
	}
	a.internalsFlag(cmd)
	return cmd
}

// followedTimeout bounds the reading of a database's views, which waits for migrations that hold locks.
const followedTimeout = time.Minute

func validateFollowed(ctx context.Context, w io.Writer, pl *plan.Plan, format string) error {
	ctx, cancel := context.WithTimeout(ctx, followedTimeout)
	defer cancel()
	findings, err := datadir.CheckFollowed(ctx, pl)
	if err != nil {
		return err
	}
	if err := printFindings(w, format, findings); err != nil {
		return err
	}
	return verdict(findings)
}

const partBatchDependent = "batch_dependent"

// section is one part of what validate prints.
type section struct {
	part, title string // in rows, and in text
	remarks     []plan.Remark
}

func sections(pl *plan.Plan) []section {
	x := pl.Explain(plan.DefaultShards)
	var cluster []plan.Remark
	if pl.Cluster != nil {
		cluster = pl.Cluster.Remarks
	}
	return []section{
		{"stream", "streams", pl.Report.Streams},
		{"stage", "how it runs", x.Stages},
		{"cluster", "on the cluster", cluster},
		{"kept", "what is kept", x.Kept},
		{"unbounded", "state that can grow without bound", x.Unbounded},
		{"cost", "steps that get slower as the tables grow", costRemarks(pl.Outline)},
		{partBatchDependent, "results that depend on batch boundaries or timing", pl.Report.BatchDependent},
		{"guarantee", "what is guaranteed outside", x.Guarantees},
		{"skipped", "statements that are skipped", pl.Report.Skipped},
	}
}

func costRemarks(o *plan.Outline) (all []plan.Remark) {
	if o == nil {
		return nil
	}
	for _, r := range o.Relations {
		for _, c := range r.Costs {
			all = append(all, plan.Remark{What: r.Label(), Says: c.String()})
		}
	}
	return all
}

// explain prints a plan for people.
func explain(w io.Writer, pl *plan.Plan) error {
	var b strings.Builder
	fmt.Fprintln(&b, "pipeline", pl.Name)
	for _, l := range pl.Lines {
		fmt.Fprintln(&b, l)
	}
	writeSections(&b, sections(pl))
	if len(pl.Report.Warnings) > 0 {
		fmt.Fprintln(&b)
	}
	for _, text := range pl.Report.Warnings {
		fmt.Fprintln(&b, "warning:", text)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// writeSections writes the sections that have remarks.
func writeSections(b *strings.Builder, all []section) {
	for _, s := range all {
		if len(s.remarks) > 0 {
			fmt.Fprintf(b, "\n%s\n", s.title)
		}
		if s.part == partBatchDependent {
			writeByCause(b, s.remarks)
			continue
		}
		width := 0
		for _, r := range s.remarks {
			width = max(width, runewidth.StringWidth(r.What))
		}
		for _, r := range s.remarks {
			fmt.Fprintf(b, "  %s  %s\n", runewidth.FillRight(r.What, width), r.Says)
		}
	}
}

// writeByCause writes each cause once, above the states and steps that it affects. Causes that affect few come first,
// because the common ones, such as late rows, apply to almost any pipeline.
func writeByCause(b *strings.Builder, remarks []plan.Remark) {
	var causes []string
	affected := map[string][]string{}
	for _, r := range remarks {
		if affected[r.Says] == nil {
			causes = append(causes, r.Says)
		}
		if !slices.Contains(affected[r.Says], r.What) {
			affected[r.Says] = append(affected[r.Says], r.What)
		}
	}
	slices.SortStableFunc(causes, func(x, y string) int { return cmp.Compare(len(affected[x]), len(affected[y])) })
	for _, cause := range causes {
		fmt.Fprintf(b, "  %s\n    affects %s\n", cause, strings.Join(affected[cause], ", "))
	}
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
	for _, s := range sections(pl) {
		for _, r := range s.remarks {
			row(s.part, r.What, r.Says)
		}
	}
	for _, text := range pl.Report.Warnings {
		row("warning", "", text)
	}
	return printRows(NewPrinter(format, w), explainColumns, table)
}
