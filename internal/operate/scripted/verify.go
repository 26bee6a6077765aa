package scripted

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/runtime/verify/purity"
)

// Options bound what Verify tries.
type Options struct {
	// Crashes limits the number of crash points to try, which are spread evenly over the run. 0 tries all of them.
	Crashes int
	// SkipCrash reports whether to leave out the crash point before the n-th sync. May be nil.
	SkipCrash func(n int) bool
	// More are further circumstances to try.
	More []Circumstances
	// InProcess keeps the test kits from starting a child process.
	InProcess bool
	// Elsewhere, if not nil, varies what this process cannot, and describes a difference that it finds. It gets the
	// result of Fingerprint, or 0 if the runs in this process already differ.
	Elsewhere func(fingerprint uint64) (difference string)
}

// A TestWithOptions is a test of this module that gives enginetest.Deterministic the options for Verify.
type TestWithOptions interface {
	VerifyOptions() Options
}

// FirstRunCause is the likely cause if the first run of a process has other results than the later ones.
const FirstRunCause = "a global variable that calls fill, such as a set of the keys seen so far; keep it in a state"

// FirstRunDiffers describes that difference if no function is known to cause it.
const FirstRunDiffers = "the first run has other results than the later ones\n  likely cause: " + FirstRunCause

// verifySpill is a budget under which all but the smallest batches spill.
const verifySpill = 16 << 10

// manyProcs is the highest number of procs that is tried.
const manyProcs = 16

// serial are the circumstances in which functions are called in the same order in each run.
var serial = Circumstances{Procs: 1, Pending: 1}

// Verify runs the batches under various circumstances, and describes the first run whose results differ. It returns ""
// if none does. It changes GOMAXPROCS while it runs.
func (in *Input) Verify(ctx context.Context, build Build, o Options) (difference string, err error) {
	v := &verification{in: in, build: build, options: o, firstProcs: runtime.GOMAXPROCS(0)}
	if difference, err = v.guard(ctx); difference != "" || err != nil {
		return difference, err
	}
	if difference, err = v.schedules(ctx); err != nil {
		return "", err
	}
	elsewhere := o.Elsewhere
	if elsewhere == nil {
		elsewhere = func(uint64) string { return "" }
	}
	if difference != "" {
		return cmp.Or(elsewhere(0), difference), nil // an experiment knows the cause better
	}
	difference = v.branches(ctx)
	if difference != "" {
		return difference, nil
	}
	difference = elsewhere(v.want.fingerprint)
	if difference != "" {
		return difference, nil
	}
	if v.first != 0 && v.first != v.want.fingerprint {
		return FirstRunDiffers, nil
	}
	return v.crashes(ctx)
}

// Fingerprint runs the batches one task at a time, and returns a digest of their results. observer may be nil.
func (in *Input) Fingerprint(ctx context.Context, build Build, observer probe.Observer) (uint64, error) {
	c := serial
	c.Observer = observer
	o, err := in.once(ctx, build, vfs.NewMem(), sent{}, c)
	if err != nil {
		return 0, err
	}
	return o.fingerprint, nil
}

// verification is one call of Verify.
type verification struct {
	in      *Input
	build   Build
	options Options

	firstProcs int // GOMAXPROCS during the first run

	first   uint64        // the fingerprint of the run with a guard; 0 if there was none, or if it has failed
	want    *outcome      // of the first run without a guard
	guarded *purity.Guard // nil unless its run has found a suspect
}

// guard looks for a function that modifies shared memory. It comes first, because other runs would have data races.
func (v *verification) guard(ctx context.Context) (string, error) {
	pl, err := v.build()
	if err != nil || pl.Probes == nil {
		return "", err
	}
	g := purity.NewGuard(v.guardBudget(), false)
	v.first, _ = v.in.Fingerprint(ctx, v.build, g) // the next run reports an error
	if g.Suspect() != nil {
		v.guarded = g
	}
	if f := g.Finding(); f != nil {
		return "a function modifies shared memory\n" + v.locate(ctx, (*purity.Guard).Finding, f), nil
	}
	return "", nil
}

// branches finds out whether a function that modifies a value changes the results of another branch.
func (v *verification) branches(ctx context.Context) (difference string) {
	if v.guarded == nil {
		return ""
	}
	changesResults := func(copier probe.Observer) bool {
		fingerprint, err := v.in.Fingerprint(ctx, v.build, copier)
		return err != nil || fingerprint != v.want.fingerprint
	}
	separate, shared := v.guarded.Copiers(v.guardBudget())
	if !changesResults(separate) || changesResults(shared) {
		return ""
	}
	located := v.locate(ctx, (*purity.Guard).Suspect, v.guarded.Suspect())
	return "the results differ if each branch gets its own copy of a value\n" + located
}

// guardBudget keeps the cost of a guard well below that of the other runs.
func (v *verification) guardBudget() int {
	const base, perRecord = 100_000, 20
	budget := base
	for _, s := range v.in.Sources {
		for _, p := range s.Parts {
			budget += perRecord * len(p.Records)
		}
	}
	return budget
}

// locate repeats the run of a guard to add the record to its finding f, and returns the finding as text.
func (v *verification) locate(
	ctx context.Context, finding func(*purity.Guard) *purity.Finding, f *purity.Finding,
) string {
	g := purity.NewGuard(v.guardBudget(), true)
	v.in.Fingerprint(ctx, v.build, g) //nolint:errcheck // only the calls matter
	return cmp.Or(finding(g), f).String()
}

// schedules varies the number of procs and of batches in flight.
func (v *verification) schedules(ctx context.Context) (difference string, err error) {
	twice := serial
	twice.Check = true
	v.want, err = v.in.once(ctx, v.build, vfs.NewMem(), sent{}, twice)
	if batch.CodeOf(err) == batch.CodeNotDeterministic {
		return err.Error(), nil
	}
	if err != nil {
		return "", err
	}
	for i, e := range v.in.Batches {
		if got := &v.want.entries[i]; e.Chain != 0 && e.Chain != got.Chain {
			difference = fmt.Sprintf("txid %d is the first that differs from what was recorded: %s",
				e.Txid, entryDiff(&e, got))
			return v.explain(ctx, difference, "nothing; the batches were run again", serial, 0), nil
		}
	}
	all := slices.Clone(v.options.More)
	for _, procs := range []int{1, 2, manyProcs} {
		for _, pending := range []int{1, 4} {
			all = append(all, Circumstances{Procs: procs, Pending: pending, Wire: procs == 2 && pending == 4})
		}
	}
	all[len(all)-1].Spill = verifySpill
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, c := range all {
		runtime.GOMAXPROCS(c.Procs)
		got, err := v.in.once(ctx, v.build, vfs.NewMem(), sent{}, c)
		if difference, err := v.judge(ctx, got, err, c.String(), c, 0); difference != "" || err != nil {
			return difference, err
		}
	}
	return "", nil
}

// crashes recovers from a crash at each of the selected syncs.
func (v *verification) crashes(ctx context.Context) (string, error) {
	recovery := Circumstances{Procs: 2, Pending: 2}
	for _, lost := range []int{100, 50} {
		points, syncs, err := v.in.crash(ctx, v.build, lost, v.options)
		if err != nil {
			return "", err
		}
		if syncs < len(v.in.Batches) {
			return "", fmt.Errorf("%d batches made only %d syncs: a commit wasn't synced", len(v.in.Batches), syncs)
		}
		for _, p := range points {
			got, err := v.in.once(ctx, v.build, p.fs, maps.Clone(p.sent), recovery)
			var resumedAfter int
			if got != nil {
				resumedAfter = int(got.resumedAfter)
			}
			how := fmt.Sprintf("after a crash at sync %d of %d", p.sync, syncs)
			if difference, err := v.judge(ctx, got, err, how, recovery, resumedAfter); difference != "" || err != nil {
				return difference, err
			}
		}
	}
	return "", nil
}

// judge compares a run with the first one. failure is its error, and how describes its circumstances.
func (v *verification) judge(
	ctx context.Context, got *outcome, failure error, how string, c Circumstances, resumedAfter int,
) (difference string, err error) {
	varied := "the number of procs and of batches in flight"
	if resumedAfter > 0 {
		varied = fmt.Sprintf("a restart after txid %d, with a new pipeline", resumedAfter)
	}
	if failure != nil {
		failure = fmt.Errorf("%s: %w", how, failure)
		if f := v.findFunction(ctx, c, resumedAfter); f != nil {
			f.Varied = varied
			return fmt.Sprintf("%v\n%s", failure, f), nil
		}
		return "", failure
	}
	difference = v.want.diff(ctx, got)
	if difference == "" {
		return "", nil
	}
	return v.explain(ctx, how+": "+difference, varied, c, resumedAfter), nil
}

// explain adds the function that causes a difference to its description, if it can find one.
func (v *verification) explain(
	ctx context.Context, difference, varied string, c Circumstances, resumedAfter int,
) string {
	f := v.findFunction(ctx, c, resumedAfter)
	if f == nil {
		return difference
	}
	f.Varied = varied
	return difference + "\n" + f.String()
}

// findFunction alternates serial runs with those in the given circumstances, until a function gives two results for one
// input. It returns nil if none does.
//
// The serial runs vary GOMAXPROCS, because with one proc a function's own goroutines nearly always run in one order.
func (v *verification) findFunction(ctx context.Context, c Circumstances, resumedAfter int) *purity.Finding {
	var calls purity.Comparer
	c.Observer = &calls
	c.Open = nil // the records are in memory too
	serialProcs := []int{v.firstProcs, manyProcs}
	for n := 0; calls.NextRun() && ctx.Err() == nil; n++ {
		if n%2 == 0 {
			procs := runtime.GOMAXPROCS(serialProcs[n/2%len(serialProcs)])
			v.in.Fingerprint(ctx, v.build, &calls) //nolint:errcheck // only the calls matter
			runtime.GOMAXPROCS(procs)
			continue
		}
		fs := vfs.NewMem()
		if resumedAfter > 0 {
			beginning := c
			beginning.last = resumedAfter
			v.in.once(ctx, v.build, fs, sent{}, beginning) //nolint:errcheck // as above
		}
		v.in.once(ctx, v.build, fs, sent{}, c) //nolint:errcheck // as above
	}
	return calls.Finding()
}
