package definition

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// This file suggests the migration that settles a change.

func (c *Change) refuse(cause error, given plandiff.Decisions) error {
	e := phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open", cause, remedy.OrStartOver(c.remedy(given)))
	e.Pipeline = c.Plan.Name
	return e
}

// remedy says how to settle the differences that the given decisions leave open.
func (c *Change) remedy(given plandiff.Decisions) phrase.Phrase {
	if c.isAutomatic(given) {
		return phrase.Of("%s; to have each start do that, add `SET migration.auto = true;`", remedy.FillChanged)
	}
	rebuilding := c.suggest(given)
	if !rebuilding.settles() {
		return phrase.Plain("undo the change, or make it in smaller steps, each with its own migration")
	}
	if advice := c.remedyForMaps(given, rebuilding); advice != nil {
		return advice
	}
	if advice := c.remedyByDropping(given, rebuilding); advice != nil {
		return advice
	}
	if advice := c.remedyByKeeping(given, rebuilding); advice != nil {
		return advice
	}
	if advice := c.remedyByAltering(given, rebuilding); advice != nil {
		return advice
	}
	if len(rebuilding.fills.Losses) > 0 {
		return c.remedyWithLosses(given, rebuilding)
	}
	d := rebuilding.Decisions
	advice := phrase.Of("undo the change, or %s", c.advise(rebuilding))
	if !d.Accept && !given.RebuildAll && len(given.Rebuild) == 0 && (d.RebuildAll || len(d.Rebuild) > 0) {
		var replaced phrase.Phrase = cmdline.Rebuild
		if d.FromInput {
			replaced = phrase.Of("%s and %s", replaced, cmdline.FromInput)
		}
		d.Accept = true
		d.Rebuild = nil
		d.RebuildAll = false
		if r, err := plandiff.Resolve(c.Was, c.planned(), c.WithAbsentCopies(), d); err == nil && len(r.Open) == 0 {
			advice = phrase.Of("%s; %s in place of %s keeps the stored rows as they are", advice, cmdline.Accept, replaced)
		}
	}
	return advice
}

// remedyByAltering returns the remedy for a change of a table's columns that needs no input, or nil for any other change.
// rebuilding are the decisions that would read the table again.
func (c *Change) remedyByAltering(given plandiff.Decisions, rebuilding route) phrase.Phrase {
	if given.Accept {
		return nil
	}
	given.Accept = true
	altering := c.suggest(given)
	r := altering.resolved
	if r == nil || !slices.ContainsFunc(r.Alterations, func(a plandiff.Alteration) bool { return !a.Emptied }) {
		return nil
	}
	var effects []string
	for _, s := range r.Steps {
		if s.Action == plandiff.ActionAlter {
			effects = append(effects, "in "+s.What()+", "+s.Means)
		}
	}
	return phrase.Of("undo the change, or %s; %s; to read the input again instead, pass %s%s",
		c.advise(altering), strings.Join(effects, "; "), flagsOf(new(c.migrationOf(rebuilding.Decisions))), c.cost(rebuilding))
}

// advise returns a remedy that shows how to take a route: with the command migrate or, if the language allows
// it, with a declaration in the pipeline.
func (c *Change) advise(r route) phrase.Phrase {
	m := c.migrationOf(r.Decisions)
	rest := c.cost(r)
	if spell := c.Plan.SpellMigration; spell != nil {
		when := "the next start"
		if c.Plan.Declared != nil {
			when = "a reload or the next start"
		}
		declare := "declare `" + spell(&m) + "`"
		if old := c.Plan.Migration; old != nil && old.Name != m.Name {
			declare += " in place of the migration " + old.Name + ", which has been applied"
		}
		if len(m.Convert) > 0 { // no flag can pass a function
			return phrase.Plain(declare + rest + "; Old is a copy of the type as it was")
		}
		rest += "; to have " + when + " do that, " + declare
	}
	return phrase.Of("%s%s", remedy.Migrate(flagsOf(&m)...), rest)
}

// migrationOf returns the declaration of the decisions, under a name that the store has not applied.
func (c *Change) migrationOf(d plandiff.Decisions) plan.Migration {
	m := plan.Migration{Accept: d.Accept, FromInput: d.FromInput, Drop: d.Drop, DropFields: d.DropFields, Convert: d.Convert}
	m.Rebuild, m.Backfill = plandiff.ShortNames(&c.Is, d.Rebuild), plandiff.ShortNames(&c.Is, d.Backfill)
	m.StartEmpty = plandiff.ShortNames(&c.Is, d.StartEmpty)
	startsEmpty := func(name string) bool { return slices.Contains(m.StartEmpty, name) }
	m.Rebuild = slices.DeleteFunc(slices.Clone(m.Rebuild), startsEmpty)
	m.Backfill = slices.DeleteFunc(slices.Clone(m.Backfill), startsEmpty)
	if i := slices.Index(m.Rebuild, plan.EveryState); i >= 0 && c.Plan.InSQL { // a view has that name
		m.Rebuild[i] = relname.Public + "." + plan.EveryState
	}
	if d.RebuildAll {
		m.Rebuild = []string{plan.EveryState}
	}
	for _, old := range slices.Sorted(maps.Keys(d.Sources)) {
		m.Rename = append(m.Rename, plan.Rename{Kind: plandiff.Source, Old: old, New: d.Sources[old]})
	}
	for _, old := range slices.Sorted(maps.Keys(d.Rename)) {
		r := plan.Rename{Old: old, New: d.Rename[old]}
		if slices.ContainsFunc(c.Was.Sources, func(s plan.Part) bool { return s.Name == old }) {
			r.Kind = plandiff.State
		}
		m.Rename = append(m.Rename, r)
	}
	if declared := c.Plan.Migration; declared != nil {
		m.Name = declared.Name
	}
	for n := 1; m.Name == "" || c.Was.Migrations[m.Name] != ""; n++ {
		m.Name = fmt.Sprint("change-", n)
	}
	return m
}

// flagsOf returns the flags with which the command migrate makes the decisions of m.
func flagsOf(m *plan.Migration) (flags cmdline.Flags) {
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
	return flags
}
