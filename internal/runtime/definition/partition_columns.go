package definition

import (
	"context"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/plan"
)

// markPartitionColumns records in a definition which sources have the correction plan.PartitionColumns.
func markPartitionColumns(d *plan.Definition, p *plan.Plan) {
	d.Sources = slices.Clone(d.Sources)
	for _, s := range p.Sources {
		i := slices.IndexFunc(d.Sources, func(part plan.Part) bool { return part.Name == s.ID })
		if i >= 0 && p.ReadsPartitionColumns(s) {
			d.Sources[i].Settings = append(slices.Clip(d.Sources[i].Settings), plan.PartitionColumnsRead)
		}
	}
}

// partitionColumnsOn returns the plan in which the sources that have read null for a partition column keep doing so, and
// logs how to migrate them.
func partitionColumnsOn(f *Facts, p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	sources, err := f.ignoringPartitionColumns(p, noMigration)
	if err != nil || len(sources) == 0 {
		return p, err
	}
	var outdated []string
	for _, id := range sources {
		outdated = append(outdated, plan.OutdatedSource(id))
	}
	warnOfCorrections(log, []string{plan.PartitionColumns}, withDownstream(Of(p), new(f.Definition(plan.Definition{})), outdated))
	return withoutPartitionColumns(p, sources)
}

// keepingNullPartitionColumns implements keeping.unlessFilled. A source that has read null for a partition column is
// corrected only if the migration keeps none of the states that it feeds.
func keepingNullPartitionColumns(f *Facts, p *plan.Plan, d *Draft) (*plan.Plan, error) {
	sources, err := f.ignoringPartitionColumns(p, d)
	if err != nil || len(sources) == 0 {
		return p, err
	}
	is := Of(p)
	var feedKept []string
	for _, s := range is.States {
		if !slices.Contains(d.Replayed, s.Schema.Name) && !slices.Contains(d.Replayed, is.Roles.Owner(s.Schema.Name)) {
			feedKept = append(feedKept, is.SourcesOf(s.Paths)...)
		}
	}
	return withoutPartitionColumns(p, slices.DeleteFunc(sources, func(id string) bool { return !slices.Contains(feedKept, id) }))
}

func withoutPartitionColumns(p *plan.Plan, sources []string) (*plan.Plan, error) {
	var outdated []string
	for _, id := range sources {
		outdated = append(outdated, plan.IgnoredPartitionColumns(id))
	}
	return keepOutdated(p, outdated)
}

// ignoringPartitionColumns returns the sources that may have left null in a state where a directory has a value.
func (f *Facts) ignoringPartitionColumns(p *plan.Plan, d *Draft) (sources []string, _ error) {
	older := slices.DeleteFunc(slices.Clone(p.Sources), func(s *plan.Source) bool {
		if !p.ReadsPartitionColumns(s) {
			return true
		}
		old, feeds := d.storedSource(f.shared(), s.ID)
		return !feeds || old.Setting(plan.PartitionColumnsRead.Name) != ""
	})
	if len(older) == 0 {
		return nil, nil
	}
	files, err := partitionsRead(f.ctx, f.db)
	if err != nil {
		return nil, err
	}
	for _, s := range older {
		nullable := slices.Concat(s.Fields.JSON, s.Fields.Columns, s.OptionalColumns)
		hasValue := func(file batch.Partition) bool {
			return file.Source == d.Resolution.OldSource(s.ID) && slices.ContainsFunc(nullable, hive.ColumnsOf(file.Topic).Has)
		}
		if slices.ContainsFunc(files, hasValue) {
			sources = append(sources, s.ID)
		}
	}
	return sources, nil
}

// partitionsRead returns the partitions of which a committed or a recorded batch has records.
func partitionsRead(ctx context.Context, db Reader) (read []batch.Partition, _ error) {
	head, err := archive.LoadAll(ctx, db.Store())
	for _, p := range head.Positions {
		if p.Next > 0 {
			read = append(read, p.Partition)
		}
	}
	for _, e := range head.Recorded {
		for _, r := range e.Ranges {
			read = append(read, r.Partition)
		}
	}
	return read, err
}
