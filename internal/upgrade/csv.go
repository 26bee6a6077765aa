package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// csvSteps concern CSV in topics.
var csvSteps = []step{
	{
		name: "topic-decimals", version: txstate.Semantics11, examine: guessedDecimalPoint,
		cause: "took the point for the decimal mark of every topic in CSV",
	},
	{
		name: "csv-key-cells", version: txstate.Semantics11, examine: keysInCells,
		cause: "wrote the column _key as a cell of CSV",
	},
}

// KeptEmptyTexts returns plan.Choices.KeptEmptyTexts: the tables without a setting for the nulls of CSV that an earlier
// release has created. read has the sources that a batch has read, including removed ones.
func KeptEmptyTexts(was *plan.Definition, p *plan.Plan, read map[string]bool) (tables []string) {
	if !p.InSQL {
		return nil
	}
	for _, table := range p.Definition.Sources {
		hasDefault := table.Setting(plan.NullsSetting) == plan.NullsByColumn || slices.Contains(p.Choices.KeptEmptyTexts, table.Name)
		if hasDefault && isEarlierTable(was, p, table, read[table.Name]) {
			tables = append(tables, table.Name)
		}
	}
	return tables
}

// isEarlierTable reports whether an earlier release has created a table in CSV. A renamed table is known by its input.
func isEarlierTable(was *plan.Definition, p *plan.Plan, table plan.Part, hasBeenRead bool) bool {
	if i := slices.IndexFunc(was.Sources, func(stored plan.Part) bool { return stored.Name == table.Name }); i >= 0 {
		return KeepsEmptyTexts(was.Sources[i])
	}
	if hasBeenRead { // it was removed, and returns
		return !slices.Contains(was.RemovedTables, table.Name)
	}
	return slices.ContainsFunc(was.Sources, func(stored plan.Part) bool {
		isPlanned := slices.ContainsFunc(p.Sources, func(s *plan.Source) bool { return s.ID == stored.Name })
		return !isPlanned && stored.Setting("input") == table.Setting("input") && KeepsEmptyTexts(stored)
	})
}

// KeepsEmptyTexts reports whether a stored table reads CSV as earlier releases did. Its definition then lacks
// plan.NullsSetting, and goes on lacking it.
func KeepsEmptyTexts(stored plan.Part) bool {
	return stored.Setting(plan.NullsSetting) == "" && plantext.ParseDecoder(stored.Setting("decode"), nil).IsCSV()
}

// guessedDecimalPoint refuses the sources that have read a number whose decimal mark only the user knows.
func guessedDecimalPoint(ctx context.Context, s *Store) (found Finding, _ error) {
	example := ""
	for _, source := range s.Plan.Sources {
		if source.Fields.Cells == nil || s.feedingSource(source.ID) == nil {
			continue
		}
		if number := s.doubtfulNumber(ctx, source); number != "" {
			found.Sources = append(found.Sources, source.ID)
			example = number
		}
	}
	if len(found.Sources) > 0 {
		decimal := func(mark string) phrase.Phrase {
			return phrase.Set(phrase.Option("decode.csv.decimal", mark).InSQL("decimal"))
		}
		found.Refusal = s.refusal(
			fmt.Errorf("an earlier release has read %s with a decimal point, but a number such as %q is ambiguous",
				strings.Join(found.Sources, ", "), example),
			phrase.Of("if the decimal mark is the point, %s; otherwise %s, and %s",
				decimal("."), decimal(","), remedy.Migrate(cmdline.DryRun)))
	}
	return found, ctx.Err()
}

// doubtfulNumber returns a number from the sample of a topic that was read with a decimal point and is now refused, or "".
func (s *Store) doubtfulNumber(ctx context.Context, source *plan.Source) string {
	now := source.Fields.Dialect
	before := now.With(csvscan.Settings{Decimal: "."})
	if now.Decimal != 0 {
		return ""
	}
	for _, record := range s.sampleOf(ctx, source) {
		for _, f := range source.Fields.Used {
			cell, _ := record[f.Path].(string)
			if !f.IsNumber || now.Literal(csvscan.Real) && !strings.Contains(cell, ",") {
				continue
			}
			_, errBefore := before.Clean(csvscan.Real, []byte(cell), new([]byte))
			_, errNow := now.Clean(csvscan.Real, []byte(cell), new([]byte))
			if errBefore == nil && errNow != nil {
				return cell
			}
		}
	}
	return ""
}

// keysInCells refuses the sinks whose records would lose a cell. The readers of their topics count the cells.
func keysInCells(_ context.Context, s *Store) (found Finding, _ error) {
	found.Sinks = s.changedSinks(func(t plan.SinkTraits) bool { return t.OmittedKey != nil })
	if len(found.Sinks) == 0 {
		return found, nil
	}
	var keeping, omitting []string
	for _, name := range found.Sinks {
		omitted := s.Plan.SinkTraits[name].OmittedKey
		keeping = append(keeping, fmt.Sprintf("fields = '%s' to %s", strings.Join(omitted.Columns, ", "), name))
		omitting = append(omitting, fmt.Sprintf("fields = '%s' to %s", strings.Join(omitted.Cells, ", "), name))
	}
	found.Refusal = s.refusal(
		fmt.Errorf("this release leaves the record's key out of the cells of %s, so new records would not match those in the topic",
			strings.Join(found.Sinks, ", ")),
		phrase.Of("to keep the cells, add the option %s; "+
			"to leave the key out, add %s, and key = '_key' to a sink without a key",
			strings.Join(keeping, ", and "), strings.Join(omitting, ", and ")))
	return found, nil
}
