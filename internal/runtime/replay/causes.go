package replay

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// The name of a build does not show every edit: builds without version information share one, as do those of one commit.
const changedOrImpure = "has changed or isn't pure (a clock, a random number, map order)"

// causes returns likely reasons why a batch produced a different result.
func (r *run) causes(ctx context.Context, d *verify.Difference) []string {
	e := r.entry(ctx, d.Txid)
	if e != nil && upgrade.IsEarlier(e.Semantics) {
		return append(r.earlierDifference(), recordedEarlier("the batch", e.Semantics))
	}
	if len(r.outline.earlier) > 0 { // they may have left other rows than the replay has, in states that no digest covers
		all := append(r.earlierDifference(), recordedEarlier("batches before it", r.outline.earlier...))
		if e != nil {
			all = append(all, r.changesSince(e, "the batch")...)
		}
		return all
	}
	const byHand = "the store was changed by hand, or by a damaged disk"
	isComputed := func(k verify.KeyDifference) bool { return k.Got != nil && k.Got.Op == state.Set }
	if d.Kept && !slices.ContainsFunc(d.Keys, isComputed) {
		return []string{"the kept changes differ from what was written: " + byHand}
	}
	all := r.earlierDifference()
	if e != nil {
		all = append(all, r.changesSince(e, "the batch")...)
	}
	switch {
	case d.Kept && r.isCustom(d.Keys[0].State):
		all = append(all, r.undigested(d.Keys[0].State))
	case len(all) == 0:
		all = append(all, "a function of the pipeline "+changedOrImpure+", or "+byHand)
	}
	return all
}

// recordedEarlier is the cause of a difference in or after batches of the given semantics versions.
func recordedEarlier(batches string, versions ...txstate.Semantics) string {
	numbers := make([]string, len(versions))
	for i, v := range versions {
		numbers[i] = fmt.Sprint(uint32(v))
	}
	return fmt.Sprintf("an earlier release recorded %s (semantics version %s), and a replay uses this release's rules, "+
		"which correct some results (see docs/internals/format.md)", batches, strings.Join(numbers, ", "))
}

// finalCauses returns likely reasons why a part of the store differs although all batches match their entries.
// undigested is the reason if no digest covers that part, and otherwise empty.
func (r *run) finalCauses(ctx context.Context, part, undigested string) []string {
	if r.before != nil {
		return r.earlierDifference()
	}
	if len(r.outline.earlier) > 0 {
		return []string{recordedEarlier("batches of the replay", r.outline.earlier...)}
	}
	if undigested == "" {
		return []string{"all batches match, so " + part + " changed outside a batch (disk corruption or a manual edit)"}
	}
	for _, txid := range r.outline.deployments {
		if e := r.entry(ctx, txid); e != nil {
			if changes := r.changesSince(e, fmt.Sprint("txid ", txid)); len(changes) > 0 {
				return append(changes, undigested)
			}
		}
	}
	return []string{undigested}
}

func (r *run) earlierDifference() []string {
	if r.before == nil {
		return nil
	}
	return []string{fmt.Sprintf("a batch before txid %d already differs, first at txid %d", r.o.From, r.before.Txid)}
}

// changesSince lists how the program differs from the one that computed an entry, which the texts call name.
func (r *run) changesSince(e *txstate.Entry, name string) (all []string) {
	if e.Plan != r.plan.Sum() {
		all = append(all, "the pipeline's definition has changed since")
	}
	if now := exec.Build(); e.Build != now {
		all = append(all, fmt.Sprintf("%s was made by another build (%s, this is %s)", name, e.Build, now))
	}
	return all
}

// undigested explains how the rows of a state can differ while all digests match. It returns "" if they cannot.
func (r *run) undigested(name string) string {
	spelled := phrase.State(name).Spell(r.plan.Speller())
	switch {
	case r.isCustom(name):
		return "the function of the Fold, Reduce or Combine in " + spelled + " " + changedOrImpure + ": its input " +
			"matches, but its results do not. `run --check-determinism` finds an impure function; " +
			"after an edit, give the state a new Version and rebuild it"
	case compute.PrivateStates(r.plan)[name]:
		return r.blameFunction("that feeds "+spelled) + ": no digest covers the values that wait in an operator"
	}
	return ""
}

// blameFunction names a function as the cause. A pipeline in SQL or YAML may call none of the user's.
func (r *run) blameFunction(which string) string {
	if r.plan.Speller().Language == phrase.Go {
		return "a function " + which + " " + changedOrImpure
	}
	return "the store is corrupt, or a Go function " + which + " " + changedOrImpure
}

// isCustom reports whether the digest of a state covers only the input of a user's aggregate.
func (r *run) isCustom(name string) bool {
	return slices.ContainsFunc(r.plan.Exchanges, func(e *plan.Exchange) bool {
		fold, ok := e.Kind.(*plan.Fold)
		return ok && e.Custom != nil && fold.State.Schema.Name == name
	})
}
