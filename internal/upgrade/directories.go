package upgrade

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
)

// typedFiles is the ability of a sink whose files have typed columns. See package filesink.
type typedFiles interface {
	ColumnTypes() (map[string]string, error)
	ExistingTypes(ctx context.Context) (types map[string]string, file string, err error)
}

// CheckDirectories refuses a sink that would add files with today's default types to files with those of an earlier
// release. KeptDefaults cannot prevent that if another store has written the directory. Types that differ for another
// reason come from an edit, about which the user decides in a migration.
func CheckDirectories(ctx context.Context, p *plan.Plan) error {
	for i, s := range p.Sinks {
		earlierTypes := plan.KeptDefault{Sink: s.Name, What: plan.KeptTypes}
		if !slices.Contains(p.SinkTraits[s.Name].Keepable, earlierTypes) || slices.Contains(p.Choices.KeptDefaults, earlierTypes) {
			continue
		}
		conflict, err := typeConflict(ctx, p, i)
		if err != nil {
			return fmt.Errorf("sink %s: %w", s.Name, err)
		}
		if conflict != "" {
			return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "open",
				fmt.Errorf("sink %s would write %s, and readers may misread the mixture", s.Name, conflict),
				phrase.Of("to keep the types of an earlier release, %s; otherwise give the sink a new directory, "+
					"or move the existing files away", plan.StateKeptTypes()))
		}
	}
	return nil
}

// typeConflict describes a column of a sink that has the type of an earlier release in the existing files, and would now
// get another. It returns "" if there is none.
func typeConflict(ctx context.Context, p *plan.Plan, sink int) (string, error) {
	var existing, current map[string]string
	var file string
	err := withTypedFiles(ctx, p.Sinks[sink], func(files typedFiles) (err error) {
		if existing, file, err = files.ExistingTypes(ctx); err == nil && len(existing) > 0 {
			current, err = files.ColumnTypes()
		}
		return err
	})
	maps.DeleteFunc(existing, func(column, was string) bool { return current[column] == "" || current[column] == was })
	if err != nil || len(existing) == 0 {
		return "", err
	}
	earlier, err := earlierTypesOf(ctx, p, sink)
	if err != nil {
		return "", err
	}
	for _, column := range slices.Sorted(maps.Keys(existing)) {
		if existing[column] == earlier[column] {
			return fmt.Sprintf("column %s as %s, but it is %s in %s", column, current[column], existing[column], file), nil
		}
	}
	return "", nil
}

// earlierTypesOf returns the types that the columns of a sink would have under plan.KeptTypes.
func earlierTypesOf(ctx context.Context, p *plan.Plan, sink int) (types map[string]string, _ error) {
	choices := p.Choices
	choices.KeptDefaults = append(slices.Clip(choices.KeptDefaults), plan.KeptDefault{Sink: p.Sinks[sink].Name, What: plan.KeptTypes})
	alone := *p
	alone.Cluster = nil // Compile refuses kept types for a sink that slots deliver
	kept, err := alone.Compile(choices)
	if err != nil {
		return nil, err
	}
	err = withTypedFiles(ctx, kept.Sinks[sink], func(files typedFiles) (err error) {
		types, err = files.ColumnTypes()
		return err
	})
	return types, err
}

// withTypedFiles opens a sink without claiming it, and calls use if its files have types.
func withTypedFiles(ctx context.Context, s *plan.Sink, use func(typedFiles) error) error {
	opened, err := s.Open(plan.Env{Logger: hclog.NewNullLogger()})
	if err != nil {
		return err
	}
	defer opened.Close(ctx) //nolint:errcheck // it has only read
	if files, ok := sinkport.As[typedFiles](opened); ok {
		return use(files)
	}
	return nil
}
