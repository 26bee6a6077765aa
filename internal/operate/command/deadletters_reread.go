package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink/deadletter"
)

// reinjectLetters sends the records of dead letters again. It reads those that a letter only locates from their source.
// That needs a flag, because other states have counted such a record.
func (f *letterFlags) reinjectLetters(ctx context.Context, c console, t *datadir.Target, all []*deadletter.Letter) error {
	located, others := splitLocated(t.Plan, all)
	if f.rereadOnly {
		others = nil
	}
	if len(located) == 0 {
		return f.send(ctx, c, t.Plan, others)
	}
	effect := effectOfResending(t.Plan, located)
	if !f.reread && !f.rereadOnly {
		if err := f.send(ctx, c, t.Plan, others); err != nil {
			return err
		}
		return cmdline.UsageErrorf("%s left out, with only the location of a record: add --reread-only to read such records "+
			"from the source, and send no others; %s", phrase.Count(int64(len(located)), "letter is", "letters are"), effect)
	}
	unchecked, err := datadir.RereadLetters(ctx, t, located)
	if err != nil {
		return fmt.Errorf("%w; nothing was sent: select other letters with --from, --to or --partition", err)
	}
	fmt.Fprintf(c.err, "%s reread from the source; %s\n", phrase.Records(int64(len(located))), effect)
	if unchecked > 0 {
		fmt.Fprintf(c.err, "no ledger in %s identifies the topic of %s: make sure that it has not been recreated\n",
			t.Dir, phrase.Records(int64(unchecked)))
	}
	all = append(others, located...)
	sortLetters(all)
	return f.send(ctx, c, t.Plan, all)
}

// splitLocated separates the letters whose records must be reread. It drops those whose record another letter provides.
func splitLocated(pl *plan.Plan, all []*deadletter.Letter) (located, others []*deadletter.Letter) {
	provided := map[plan.Origin]bool{}
	for _, l := range all {
		if !l.Row() {
			provided[plan.Origin{Partition: l.Partition, Offset: l.Offset}] = true
		}
	}
	for _, l := range all {
		at := plan.Origin{Partition: l.Partition, Offset: l.Offset}
		canResend := func(s *plan.Source) bool { return s.ID == l.Partition.Source && s.Resend != nil }
		switch {
		case l.Stage == "" || l.Partition.Topic == "" || !slices.ContainsFunc(pl.Sources, canResend):
			others = append(others, l)
		case !provided[at]:
			provided[at] = true
			located = append(located, l)
		}
	}
	return located, others
}

// effectOfResending says which states would count the records of letters twice.
func effectOfResending(pl *plan.Plan, letters []*deadletter.Letter) string {
	upstream, behind := countedBy(pl, letters)
	effect := "no state upstream has counted such a record"
	if len(upstream) > 0 {
		effect = "these states may count such a record a second time: " + strings.Join(upstream, ", ")
	}
	if len(behind) > 0 {
		effect += "; if a record becomes several rows, those that were accepted count again in: " + strings.Join(behind, ", ")
	}
	return effect
}

// countedBy names the states that the records of letters may have reached before they were rejected. behind names those
// that only other rows of such a record can have reached, like the debit of a transfer whose credit has failed.
func countedBy(pl *plan.Plan, letters []*deadletter.Letter) (upstream, behind []string) {
	states := slices.DeleteFunc(pl.Define(compute.SchemasOf(pl)).States, func(s plan.StateDefinition) bool {
		return pl.Roles().IsCompanion(s.Schema.Name)
	})
	seen := map[[3]string]bool{}
	for _, l := range letters {
		cause := [3]string{l.Partition.Source, l.Stage, l.Step}
		if seen[cause] {
			continue
		}
		seen[cause] = true
		for _, s := range states {
			isOpen := func(p plan.Path) bool { return p.Source == l.Partition.Source && !isBlocked(states, p, l) }
			if !hasRejected(s, l) && slices.ContainsFunc(s.Paths, isOpen) {
				upstream = append(upstream, pl.Outline.Label(s.Schema.Name))
			} else if slices.Contains(plan.SourcesOf(s.Paths), l.Partition.Source) {
				behind = append(behind, pl.Outline.Label(s.Schema.Name))
			}
		}
	}
	behind = slices.DeleteFunc(behind, func(name string) bool { return slices.Contains(upstream, name) })
	slices.Sort(upstream)
	slices.Sort(behind)
	return slices.Compact(upstream), slices.Compact(behind)
}

// hasRejected reports whether a letter comes from the updater or the aggregate of a state.
func hasRejected(s plan.StateDefinition, l *deadletter.Letter) bool {
	return l.Stage == s.Schema.Name && (l.Step == l.Stage || l.Step == "aggregate "+l.Stage)
}

// isBlocked reports whether a path is known to lead through the state that has rejected a letter. A path has only the
// kinds of its steps, so that is unknown if the same steps lead to another state.
func isBlocked(states []plan.StateDefinition, path plan.Path, l *deadletter.Letter) bool {
	for n := range path.Steps {
		isPrefix := func(p plan.Path) bool { return p.Source == path.Source && slices.Equal(p.Steps, path.Steps[:n+1]) }
		passed := slices.DeleteFunc(slices.Clone(states), func(s plan.StateDefinition) bool {
			return !slices.ContainsFunc(s.Paths, isPrefix)
		})
		if len(passed) == 1 && hasRejected(passed[0], l) {
			return true
		}
	}
	return false
}
