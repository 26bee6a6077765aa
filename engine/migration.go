package engine

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
)

// Migration says what happens to the stored states when they no longer fit a pipeline that has changed.
type Migration struct {
	// Name identifies the change: a letter followed by letters, digits, "-" and "_". A store applies each name once, so
	// give each change a new one.
	Name string
	// Accept keeps the rows of states although the steps that feed them have changed. It also treats a state or source
	// that appears to have been renamed as a new one, and keeps the values of a stored type that has gained a field.
	// A field that replaces another at the same position gets its values, with a warning that names both.
	Accept bool
	// Rename maps the stored name of a state or source to its new name. If a state and a source both have the stored
	// name, prefix it with "state:" or "source:". A [KeyedMap] goes by TABLE.MAP.
	Rename map[string]string
	// Rebuild names existing states to recompute from the recorded batches. The name "all" stands for every state.
	Rebuild []string
	// Backfill names new states to compute from the recorded batches. Otherwise they start empty.
	Backfill []string
	// FromInput rebuilds and backfills from what the sources still hold, for when the ledger has been trimmed or the
	// recorded input is gone.
	FromInput bool
	// Drop names states and maps (TABLE.MAP) that are no longer in the pipeline, and whose rows are to be deleted.
	Drop []string
	// Convert has the functions that rewrite the stored values of edited types. See [Convert].
	Convert []Conversion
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

// WithMigration declares the migration from the previous version of the pipeline. The first run that leads applies it
// before its first batch, after creating a savepoint. Until then reads show the states as they were, and
// [Handle.Status] shows the progress. The migration closes and reopens the store, which ends subscriptions.
//
// A new store, and one that has applied a migration of this name, ignore it. In a cluster, the first master of the
// new version applies it.
func WithMigration(m Migration) PipelineOption {
	return func(p *Pipeline) {
		p.checkName("migration", m.Name)
		p.migration = &plan.Migration{
			Name: m.Name, Accept: m.Accept, FromInput: m.FromInput, StartEmpty: slices.Clone(m.StartEmpty),
			Rebuild: slices.Clone(m.Rebuild), Backfill: slices.Clone(m.Backfill), Drop: slices.Clone(m.Drop),
			AcceptLoss: slices.Clone(m.AcceptLoss),
			Convert:    make([]plan.Conversion, len(m.Convert)), // see planConversions
		}
		p.types.conversions = slices.Clone(m.Convert)
		for _, old := range slices.Sorted(maps.Keys(m.Rename)) {
			r, err := plan.ParseRename(old + "=" + m.Rename[old])
			if err != nil {
				p.errorf("migration %s: Rename: %v", m.Name, err)
			}
			p.migration.Rename = append(p.migration.Rename, r)
		}
		var err error
		if p.migration.DropFields, err = plan.ParseStoredFields(m.DropFields); err != nil {
			p.errorf("migration %s: DropFields: %v", m.Name, err)
		} else if err := p.migration.Check(); err != nil {
			p.errorf("migration %s: %v", m.Name, err)
		}
	}
}

// spellMigration returns the Go source of the WithMigration call that declares m, for use in messages.
func spellMigration(m *plan.Migration) string {
	fields := []string{fmt.Sprintf("Name: %q", m.Name)}
	add := func(set bool, format string, args ...any) {
		if set {
			fields = append(fields, fmt.Sprintf(format, args...))
		}
	}
	renames := map[string]string{}
	for _, r := range m.Rename {
		old := r.Old
		if r.Kind != "" {
			old = r.Kind + ":" + old
		}
		renames[old] = r.New
	}
	var dropped []string
	for _, f := range m.DropFields {
		dropped = append(dropped, f.String())
	}
	add(m.Accept, "Accept: true")
	add(len(renames) > 0, "Rename: %#v", renames)
	add(len(m.Rebuild) > 0, "Rebuild: %#v", m.Rebuild)
	add(len(m.Backfill) > 0, "Backfill: %#v", m.Backfill)
	add(len(m.StartEmpty) > 0, "StartEmpty: %#v", m.StartEmpty)
	add(len(m.Drop) > 0, "Drop: %#v", m.Drop)
	add(len(dropped) > 0, "DropFields: %#v", dropped)
	add(len(m.Convert) > 0, "Convert: %s", spellConversions(m.Convert))
	add(len(m.AcceptLoss) > 0, "AcceptLoss: %#v", m.AcceptLoss)
	add(m.FromInput, "FromInput: true")
	return "engine.WithMigration(engine.Migration{" + strings.Join(fields, ", ") + "})"
}
