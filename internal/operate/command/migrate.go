package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// formatPlan is the format in which migrate prints a planReport.
const formatPlan = "plan-json"

// migrateFlags are the settings of migrate.
type migrateFlags struct {
	data, format            string
	dryRun, accept          bool
	fromInput               bool
	internals               bool
	rename                  []string
	rebuild, backfill, drop []string
	startEmpty, acceptLoss  []string
	dropFields              []string
}

func migrateCommand(a *app) *cobra.Command {
	var f migrateFlags
	cmd := &cobra.Command{
		Use:   a.help.usage("migrate"),
		Short: "Apply the changes in its " + a.help.choose("file", "code") + " to a stopped pipeline",
		Long: "migrate compares the pipeline with the definition that wrote its store. It renames, drops, rebuilds or backfills\n" +
			"states, and accepts changed steps upstream of kept states. Compatible changes need no migration: run logs them.\n" +
			"If the pipeline declares a migration that has not been applied, its decisions are added to those of the flags.\n" +
			onlyIf(a.help.readsFiles, "In SQL it needs no flag to fill the views that are new or changed, and to delete the removed ones.\n") +
			"The pipeline must be stopped. migrate creates a savepoint before it applies a decision, and is atomic even if it is\n" +
			"killed. --dry-run changes nothing; exit status 3 means that run would refuse to start, or that a decision is missing.",
		Example: exampleLines(
			a.help.example("migrate", "shop.sql", "--dry-run"),
			a.help.example("migrate", "shop.sql"),
			a.help.example("migrate", "orders.yaml", "--accept"),
			a.help.example("migrate", "orders.yaml", "--rename revenue=revenue_hourly --backfill refunds --drop old_totals"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.format != formatPlan && CheckFormat(f.format) != nil {
				return cmdline.UsageErrorf("--format %q: expected table, json, csv or %s", f.format, formatPlan)
			}
			t, err := a.target(args, f.data)
			if err != nil {
				return err
			}
			f.internals = a.internals
			return cmdline.UsageIfConfiguration(f.migrate(cmd.Context(), a.console, t))
		},
	}
	a.dataFlag(cmd, &f.data)
	FormatFlag(cmd, &f.format)
	cmd.Flags().Lookup("format").Usage += "; or " + formatPlan + ": the plan, its losses and the offers of a refusal as one JSON object"
	a.internalsFlag(cmd)
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would be kept, filled and lost, and change nothing")
	cmd.Flags().BoolVar(&f.accept, "accept", false, "accept changed steps: downstream states keep their rows, and anything that looks renamed is treated as new")
	NamesFlag(cmd, &f.rename, "rename", "OLD=NEW: rename a state or source (state:OLD=NEW or source:OLD=NEW if that is ambiguous)")
	NamesFlag(cmd, &f.rebuild, "rebuild", "recompute an existing state from the recorded batches (all: every state)")
	NamesFlag(cmd, &f.backfill, "backfill", "fill a new state from the recorded batches")
	cmd.Flags().BoolVar(&f.fromInput, "from-input", false, "rebuild and backfill from what the sources still hold, if the ledger or the input is incomplete")
	NamesFlag(cmd, &f.startEmpty, "start-empty", "let a new or changed state count only the records that are read from now on")
	NamesFlag(cmd, &f.drop, "drop", "delete a removed state or map (TABLE.MAP), with its rows")
	NamesFlag(cmd, &f.acceptLoss, "accept-loss", "let a sink or a state miss or repeat the results that the plan lists for it")
	cmd.Flags().StringArrayVar(&f.dropFields, "drop-field", nil, "STATE:FIELD: delete the values of a field that was removed from a stored Go type")
	return cmd
}

func (f *migrateFlags) options() (o migrate.Options, err error) {
	m := plan.Migration{
		Accept: f.accept, Rebuild: f.rebuild, Backfill: f.backfill, Drop: f.drop, FromInput: f.fromInput,
		StartEmpty: f.startEmpty, AcceptLoss: f.acceptLoss,
	}
	if f.fromInput && len(f.rebuild)+len(f.backfill) == 0 {
		return o, cmdline.UsageErrorf("--from-input is for --rebuild and --backfill")
	}
	for _, text := range f.rename {
		r, err := plan.ParseRename(text)
		if err != nil {
			return o, cmdline.UsageErrorf("--rename %w", err)
		}
		m.Rename = append(m.Rename, r)
	}
	if m.DropFields, err = plan.ParseStoredFields(f.dropFields); err != nil {
		return o, cmdline.UsageErrorf("--drop-field %w", err)
	}
	o.Request = o.With(&m)
	return o, nil
}

func (f *migrateFlags) migrate(ctx context.Context, c console, t *datadir.Target) error {
	o, err := f.options()
	if err != nil {
		return err
	}
	if f.dryRun {
		m, err := datadir.PlanMigration(ctx, t, o)
		if err != nil {
			return err
		}
		f.printWarnings(c, &m)
		if err := f.print(c.out, t, &m); err != nil || m.Undecided() == nil {
			return err
		}
		return &exitError{exitDifferent, m.Undecided()}
	}
	limitMemory(t)
	o.Progress = c.watchReplay
	m, err := datadir.Migrate(ctx, t, o)
	switch {
	case err != nil:
		return err
	case m.Txid == 0:
		fmt.Fprintln(c.err, "nothing to migrate: all changes are compatible")
	default:
		fmt.Fprintf(c.err, "%s is migrated: txid %d\n", m.Dir, m.Txid)
	}
	f.printWarnings(c, &m)
	return f.print(c.out, t, &m)
}

// printWarnings also prints the losses, unless the output has them.
func (f *migrateFlags) printWarnings(c console, m *migrate.Result) {
	texts := m.Notices()
	if f.format == formatPlan || f.format == FormatTable && !f.internals {
		texts = m.Warnings
	}
	for _, text := range texts {
		fmt.Fprintln(c.err, "warning:", text)
	}
}

var migrationColumns = []state.Column{
	{Name: "action", Type: "string"},
	{Name: "what", Type: "string"},
	{Name: "differs", Type: "string"},
	{Name: "was", Type: "string"},
	{Name: "is", Type: "string"},
	{Name: "means", Type: "string"},
}

// planReport is the plan of a change for programs.
type planReport struct {
	*changeplan.Plan
	Warnings []string `json:"warnings"`
	// Refusal is the error of a change that needs further decisions.
	Refusal string             `json:"refusal,omitempty"`
	Offers  []changeplan.Offer `json:"offers"`
}

func printPlan(w io.Writer, s phrase.Speller, m *migrate.Result) error {
	report := planReport{Plan: m.Plan, Warnings: append([]string{}, m.Warnings...), Offers: append([]changeplan.Offer{}, m.Offers...)}
	if refusal, ok := errors.AsType[*batch.Error](s.Error(m.Undecided())); ok {
		report.Refusal = refusal.Err.Error()
	}
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	out.SetEscapeHTML(false)
	return out.Encode(report)
}

// print prints the plan. The formats that have rows list its steps, and then the differences that no decision settles.
func (f *migrateFlags) print(w io.Writer, t *datadir.Target, m *migrate.Result) error {
	switch {
	case f.format == formatPlan:
		return printPlan(w, t.Plan.Speller(), m)
	case f.format == FormatTable && f.internals:
		_, err := io.WriteString(w, stepReport(stepRows(m)))
		return err
	case f.format == FormatTable:
		_, err := io.WriteString(w, m.Plan.Table())
		return err
	}
	var table [][]value.Value
	for _, r := range stepRows(m) {
		table = append(table, []value.Value{noted(r.Action), noted(r.What), noted(r.Differs), noted(r.Was), noted(r.Is), noted(r.Means)})
	}
	return printRows(NewPrinter(f.format, w), migrationColumns, table)
}
