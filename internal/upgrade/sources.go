package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// sourceSteps concern how input was read.
var sourceSteps = []step{
	{
		name: "declared-zones", version: txstate.Semantics10, examine: ignoredZones,
		cause: "ignored the declared zone of dates and timestamps in change events",
	},
	{
		name: "column-types", version: txstate.Semantics10, examine: misreadColumns,
		cause: "read columns without their SQL types",
	},
	{
		name: "record-keys", version: txstate.Semantics10, examine: rejectedTombstones,
		cause: "rejected the tombstones of a table, and did not check the keys of its records",
	},
	{
		name: "partition-columns", version: txstate.Semantics10, examine: nullPartitionColumns,
		cause: "read null for a column that only a directory NAME=VALUE has",
	},
}

// feedingSource returns the stored definition of a source, or nil if that has fed no state.
func (s *Store) feedingSource(name string) *plan.Part {
	i := slices.IndexFunc(s.Definition.Sources, func(p plan.Part) bool { return p.Name == name })
	if i < 0 || !s.Definition.FeedsState(name) {
		return nil
	}
	return &s.Definition.Sources[i]
}

// hasPendingInput reports whether a batch that is recorded but not committed has records of a source.
func (s *Store) hasPendingInput(source string) bool {
	isRead := func(r txstate.RangeEntry) bool { return r.Source == source && r.End > r.Start }
	return slices.ContainsFunc(s.Head.Recorded, func(e txstate.Entry) bool { return slices.ContainsFunc(e.Ranges, isRead) })
}

// ignoredZones finds the sources that declare the same zones as before, but have not applied them.
func ignoredZones(_ context.Context, s *Store) (found Finding, _ error) {
	for _, is := range s.planned().Sources {
		was := s.feedingSource(is.Name)
		if was == nil || was.Setting("decode") != is.Setting("decode") {
			continue
		}
		if is.Setting(cdc.ZoneSetting.Name) != "" && was.Setting(cdc.ZoneSetting.Name) == "" {
			found.Sources = append(found.Sources, is.Name)
		}
	}
	return found, nil
}

// rejectedTombstones finds the tables whose tombstones now delete rows, and that have met one. Any other table has the
// right rows, and checks the keys of its records from now on.
func rejectedTombstones(ctx context.Context, s *Store) (found Finding, _ error) {
	var rejecting []string
	for _, is := range s.planned().Sources {
		was := s.feedingSource(is.Name)
		if was == nil || !plan.ChecksKeys(is) || plan.ChecksKeys(*was) || was.Setting(plan.DeclaredKeys) != "" {
			continue
		}
		hasRejected, err := s.hasRejection(ctx, func(r *compute.Rejection) bool { return r.Source == is.Name && r.IsTombstone() })
		if err != nil {
			return found, err
		}
		if hasRejected {
			rejecting = append(rejecting, is.Name)
		}
		if hasRejected || s.hasPendingInput(is.Name) { // the pending batch may have stopped at a tombstone
			found.Sources = append(found.Sources, is.Name)
		}
	}
	if len(rejecting) > 0 {
		found.Refusal = s.refusal(
			fmt.Errorf("an earlier release has rejected tombstones of %s, which would now delete rows", strings.Join(rejecting, ", ")),
			phrase.Of("to go on rejecting them, add the option tombstone_keys = 'reject'; to apply them, %s",
				remedy.Migrate(cmdline.Rebuild.Each(rejecting)...)))
	}
	return found, nil
}

// nullPartitionColumns finds the sources that may have left null in a state where a directory has a value.
func nullPartitionColumns(ctx context.Context, s *Store) (found Finding, _ error) {
	older := slices.DeleteFunc(slices.Clone(s.Plan.Sources), func(source *plan.Source) bool {
		was := s.feedingSource(source.ID)
		return !source.Partitioned || was == nil || was.Setting(plan.PartitionColumnsRead.Name) != ""
	})
	if len(older) == 0 {
		return found, nil
	}
	head, err := archive.LoadAll(ctx, s.DB.Store())
	if err != nil {
		return found, err
	}
	for _, source := range older {
		nullable := slices.Concat(source.Fields.JSON, source.Fields.Columns, source.OptionalColumns)
		hasValue := func(file txstate.SavedPosition) bool {
			return file.Source == source.ID && file.Next > 0 && slices.ContainsFunc(nullable, hive.ColumnsOf(file.Topic).Has)
		}
		if slices.ContainsFunc(head.Positions, hasValue) {
			found.Sources = append(found.Sources, source.ID)
		}
	}
	return found, nil
}
