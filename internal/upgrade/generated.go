package upgrade

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
)

// readGeneratedColumns finds the sources that have decoded a column which they now compute, and the queries
// that this changes. If nothing uses such a column, it only removes it from the stored definition.
func readGeneratedColumns(_ context.Context, s *Store) (found Finding, _ error) {
	for _, source := range s.Plan.Sources {
		i := slices.IndexFunc(s.Definition.Sources, func(p plan.Part) bool { return p.Name == source.ID })
		if i < 0 || len(source.Generated) == 0 {
			continue
		}
		stored := &s.Definition.Sources[i]
		decoder := plantext.ParseDecoder(stored.Setting("decode"), source.Generated)
		isGenerated := func(c plantext.Column) bool { return slices.Contains(source.Generated, c.Name) }
		switch {
		case !slices.ContainsFunc(decoder.Columns, isGenerated):
		case source.NeedsGenerated || len(s.changedReaders([]string{source.ID})) > 0:
			found.Sources = append(found.Sources, source.ID)
		default:
			decoder.Columns = slices.DeleteFunc(decoder.Columns, isGenerated)
			at := slices.IndexFunc(stored.Settings, func(s plan.Setting) bool { return s.Name == "decode" })
			stored.Settings[at].Value = decoder.String()
		}
	}
	found.Queries = s.changedReaders(found.Sources)
	return found, nil
}

// changedReaders names the stored queries that read one of some sources, and that the pipeline now plans differently.
func (s *Store) changedReaders(sources []string) (names []string) {
	isAmong := func(source string) bool { return slices.Contains(sources, source) }
	for _, q := range s.Definition.Queries {
		reads := func(f plan.Flow) bool {
			return f.Name == plan.QueryFlow(q.Name) && slices.ContainsFunc(f.Sources, isAmong)
		}
		if slices.ContainsFunc(s.Plan.Definition.Flows, reads) && !s.Plan.HasQuery(q) {
			names = append(names, q.Name)
		}
	}
	return names
}
