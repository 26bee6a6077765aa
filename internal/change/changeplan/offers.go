package changeplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
)

// Offer is a set of decisions with which a refused change would be applied.
type Offer struct {
	// Args are the flags of the command migrate. They are nil if the decisions need a function, which only a
	// declaration can have.
	Args []string `json:"args"`
	// Declaration makes the same decisions in the pipeline's own language. It is empty if there are none.
	Declaration string `json:"declaration,omitempty"`
	// Plan is the plan of the change with those decisions.
	*Plan
	Warnings []string `json:"warnings,omitempty"`

	migration plan.Migration
}

// NewOffer returns the offer of a migration. spell is plan.Plan.SpellMigration, and may be nil.
func NewOffer(m plan.Migration, p *Plan, spell func(*plan.Migration) string) Offer {
	o := Offer{Plan: p, migration: m}
	if len(m.Convert) == 0 {
		o.Args = FlagsOf(&m).Args()
	}
	if spell != nil && len(o.Args)+len(m.Convert) > 0 {
		o.Declaration = spell(&m)
	}
	return o
}

// SortOffers orders offers by their worst loss, so that those without one come first. It keeps the order of equal ones.
func SortOffers(offers []Offer) {
	worst := func(o Offer) (severity int) {
		for _, l := range o.Losses {
			severity = max(severity, l.severity())
		}
		return severity
	}
	slices.SortStableFunc(offers, func(x, y Offer) int { return worst(x) - worst(y) })
}

func (l Loss) severity() int {
	switch {
	case l.Needs.Setting == StartEmpty:
		return 3
	case l.What == History, l.What == Unreproduced:
		return 2
	}
	return 1
}

// Advice returns the remedy that lists some offers, each with what it does and loses. applied names the migration that
// the pipeline declares, if the store has applied it. upgrades says that the release has changed.
func Advice(offers []Offer, applied string, upgrades bool) phrase.Phrase {
	return phrase.Func(func(s phrase.Speller) string {
		lines := []string{"Undo the change, or stop the pipeline and do one of these:"}
		if upgrades {
			lines[0] = "The store is unchanged. Go back to the previous release, or do one of these:"
		}
		for _, o := range offers {
			for i, line := range o.lines(s) {
				indent := "      "
				if i == 0 {
					indent = "  "
				}
				lines = append(lines, indent+line)
			}
		}
		if slices.ContainsFunc(offers, func(o Offer) bool { return o.Declaration != "" }) && applied != "" {
			lines = append(lines, "Declare it in place of the migration "+applied+", which has been applied.")
		}
		lines = append(lines, s.Sprintf("To discard the stored results and start over, %s", cmdline.StartOver))
		return strings.Join(lines, "\n")
	})
}

// maxChangesShown limits the changes that the text of an offer lists. Its losses are all listed.
const maxChangesShown = 5

// lines returns what the user has to do to take an offer, followed by its effects.
func (o Offer) lines(s phrase.Speller) []string {
	lines := []string{cmdline.Migrate.With(FlagsOf(&o.migration)...).Run().Spell(s)}
	if o.Args == nil {
		lines[0] = "declare `" + o.Declaration + "`; Old is a copy of the type as it was"
	}
	changes := o.Changes()
	if more := len(changes) - maxChangesShown; more > 1 {
		changes = append(changes[:maxChangesShown], fmt.Sprintf("and %d more changes", more))
	}
	lines = slices.Concat(lines, changes, o.lossLines())
	for _, text := range o.Warnings {
		lines = append(lines, "warning: "+text)
	}
	switch {
	case o.Args == nil:
	case o.Declaration != "":
		lines = append(lines, "to do that without a command, declare `"+o.Declaration+"`")
	case len(o.Args) == 0 && s.Language == phrase.SQL:
		lines = append(lines, "to have each start do that, add `SET migration.auto = true;`")
	}
	return lines
}

// FlagsOf returns the flags with which the command migrate makes the decisions of m. Stores recognize an applied
// migration by their text, so their order must not change.
func FlagsOf(m *plan.Migration) (flags cmdline.Flags) {
	if m.Accept {
		flags = append(flags, cmdline.Accept)
	}
	for _, r := range m.Rename {
		flags = append(flags, cmdline.Rename.Set(r))
	}
	for _, name := range m.Rebuild {
		if name == plan.EveryState {
			flags = append(flags, cmdline.RebuildAll)
		} else {
			flags = append(flags, cmdline.Rebuild.Set(name))
		}
	}
	flags = slices.Concat(flags, cmdline.Backfill.Each(m.Backfill), cmdline.StartEmpty.Each(m.StartEmpty), cmdline.Drop.Each(m.Drop))
	for _, f := range m.DropFields {
		flags = append(flags, cmdline.DropField.Set(f))
	}
	if m.FromInput {
		flags = append(flags, cmdline.FromInput)
	}
	return append(flags, cmdline.AcceptLoss.Each(m.AcceptLoss)...)
}
