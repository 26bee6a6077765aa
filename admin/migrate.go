package admin

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
)

// MigrateOptions holds the decisions that a change of the pipeline needs.
type MigrateOptions struct {
	// Accept keeps the rows of states although the steps that feed them have changed. It also treats a state or source
	// that appears to be renamed as a new one.
	Accept bool
	// Rename maps the stored name of a state or source to its new name. If a state and a source both have the stored
	// name, prefix it with "state:" or "source:". An updater's map goes by TABLE.MAP.
	Rename map[string]string
	// Rebuild names existing states to recompute from the recorded batches. RebuildAll recomputes every state.
	Rebuild    []string
	RebuildAll bool
	// Backfill names new states to compute from the recorded batches. Otherwise they start empty.
	Backfill []string
	// FromInput rebuilds and backfills from what the sources still hold, for when the ledger has been trimmed or the
	// recorded input is gone.
	FromInput bool
	// Drop names states and maps (TABLE.MAP) to remove, with their rows.
	Drop []string
	// DryRun only reports what would be done. It also works while the pipeline runs.
	DryRun bool
	// DropFields names fields that stored Go types have lost, each as "STATE:FIELD", and deletes their values. All other
	// fields keep theirs. It lets a program take its store back from a later version that has added a field.
	DropFields []string
	// StartEmpty names new or changed states that count only the records that are read from now on. Their stored rows
	// are deleted, and windows that have already begun are not emitted.
	StartEmpty []string
	// AcceptLoss names sinks and states that may miss results, or get them twice, because the change affects rows that
	// wait in an operator before them. The refusal of such a change says which.
	AcceptLoss []string
}

// Migration is the result of [Migrate].
type Migration struct {
	// Steps describes what is done, one line each. It includes the compatible changes, which need no migration.
	Steps []string
	// Txid is that of the migration's ledger entry. It is 0 if nothing was written.
	Txid batch.Txid
	// Warnings lists what the migration loses, and effects that you may not have intended, such as a field that gets
	// the values of another.
	Warnings []string
}

// Migrate adapts the store of a stopped pipeline to its changed definition. It first creates a savepoint, and a crash
// leaves the store either unchanged or migrated. If a change still needs a decision, the error has the code
// batch.CodePlanChanged and lists the options that would settle it, each with what it keeps and loses.
//
// For a pipeline in SQL, empty options fill the views that are new or changed, and delete the removed ones that can be
// computed from its tables. That loses nothing, so it creates no savepoint.
//
// If the pipeline has an engine.WithMigration that the store has not applied, its decisions are added to o.
func Migrate(ctx context.Context, t Target, o MigrateOptions) (Migration, error) {
	var m migrate.Result
	a, operation := changes, datadir.Migrate
	if o.DryRun {
		a, operation = reads, datadir.PlanMigration
	}
	err := t.do(ctx, a, func(target *datadir.Target) error {
		decisions, err := o.decisions()
		if err != nil {
			return err
		}
		if m, err = operation(ctx, target, migrate.Options{Request: decisions}); err != nil {
			return err
		}
		return m.Undecided()
	})
	result := Migration{Warnings: m.Notices()}
	for i := range m.Steps {
		result.Steps = append(result.Steps, m.Steps[i].Ledger().String())
	}
	if err == nil {
		result.Txid = m.Txid
	}
	return result, err
}

func (o *MigrateOptions) decisions() (decide.Request, error) {
	d := decide.Request{
		Accept: o.Accept, Rebuild: o.Rebuild, RebuildAll: o.RebuildAll, Backfill: o.Backfill, FromInput: o.FromInput,
		Drop: o.Drop, StartEmpty: o.StartEmpty, AcceptLoss: o.AcceptLoss,
	}
	if o.FromInput && !o.RebuildAll && len(o.Rebuild)+len(o.Backfill) == 0 {
		return d, cmdline.UsageErrorf("MigrateOptions.FromInput needs Rebuild, RebuildAll or Backfill")
	}
	for _, old := range slices.Sorted(maps.Keys(o.Rename)) {
		r := plan.Rename{Old: old, New: o.Rename[old]}
		if kind, name, ok := strings.Cut(old, ":"); ok && (kind == plandiff.State || kind == plandiff.Source) {
			r.Kind, r.Old = kind, name
		}
		d.Rename = append(d.Rename, r)
	}
	var err error
	if d.DropFields, err = plan.ParseStoredFields(o.DropFields); err != nil {
		return d, cmdline.UsageErrorf("MigrateOptions.DropFields: %w", err)
	}
	return d, nil
}
