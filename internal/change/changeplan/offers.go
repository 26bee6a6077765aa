package changeplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/lists"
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

// Advice returns the remedy that explains the first offer, and gives each other one a line. applied names the migration
// that the pipeline declares, if the store has applied it. upgrades says that the release has changed.
func Advice(offers []Offer, applied string, upgrades bool) phrase.Phrase {
	return phrase.Func(func(s phrase.Speller) string {
		lines := []string{"Undo the change, or stop the pipeline and do one of these:"}
		if upgrades {
			lines[0] = "The store is unchanged. Go back to the previous release, or do one of these:"
		}
		lines = append(lines, "  "+offers[0].action(s))
		for _, line := range offers[0].effects(s) {
			lines = append(lines, "      "+line)
		}
		for _, o := range offers[1:] {
			line := "  or " + o.action(s) + ": " + o.summary()
			if s.Language == phrase.Go && o.Args != nil && o.Declaration != "" { // a program may have no commands
				line += "; without a command, declare `" + o.Declaration + "`"
			}
			lines = append(lines, line)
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

// action says what the user has to do to take an offer.
func (o Offer) action(s phrase.Speller) string {
	if o.Args == nil {
		return "declare `" + o.Declaration + "`; Old is a copy of the type as it was"
	}
	return cmdline.Migrate.With(FlagsOf(&o.migration)...).Run().Spell(s)
}

// summary says in a line what an offer loses.
func (o Offer) summary() string {
	clauses := o.lossLines(o.Losses, "", maxNamesShown)
	if clauses == nil {
		clauses = []string{"nothing is lost"}
	}
	if o.keepsCounts {
		clauses = append(clauses, "earlier input stays counted as it was")
	}
	return strings.Join(slices.Concat(clauses, o.lines(o.sinks, maxNamesShown), o.Warnings), "; ")
}

// effects describes an offer in full.
func (o Offer) effects(s phrase.Speller) []string {
	lines := o.lines(o.changes(), maxNamesShown)
	if more := len(lines) - maxChangesShown; more > 1 {
		lines = append(lines[:maxChangesShown], fmt.Sprintf("and %d more changes", more))
	}
	lines = append(lines, o.consequences(maxNamesShown)...)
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
	flags = append(flags, cmdline.Rename.Each(lists.Map(m.Rename, plan.Rename.String))...)
	for _, name := range m.Rebuild {
		if name == plan.EveryState {
			flags = append(flags, cmdline.RebuildAll)
		} else {
			flags = append(flags, cmdline.Rebuild.Set(name))
		}
	}
	flags = slices.Concat(flags, cmdline.Backfill.Each(m.Backfill), cmdline.StartEmpty.Each(m.StartEmpty), cmdline.Drop.Each(m.Drop))
	flags = append(flags, cmdline.DropField.Each(lists.Map(m.DropFields, plan.StoredField.String))...)
	if m.FromInput {
		flags = append(flags, cmdline.FromInput)
	}
	return append(flags, cmdline.AcceptLoss.Each(m.AcceptLoss)...)
}
