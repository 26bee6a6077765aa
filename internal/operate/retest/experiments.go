package retest

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/verify/purity"
)

// setting is a clock or a time zone. Only a child process may apply one.
type setting struct {
	name   string
	during func(run func())
}

var unvaried = &setting{"this machine's", func(run func()) { run() }}

// inZone replaces the local time zone.
func inZone(name string, offset time.Duration) *setting {
	return &setting{name, func(run func()) {
		_ = time.Local.String() // loads the zone, which would overwrite the replacement later
		original := *time.Local
		defer func() { *time.Local = original }()
		*time.Local = *time.FixedZone(name, int(offset.Seconds()))
		run()
	}}
}

// atTime replaces the clock with one that stands still.
func atTime(now time.Time) *setting {
	return &setting{now.Format(time.RFC3339Nano), func(run func()) {
		defer emptyPools() // a channel that was created with this clock must not be used without it
		inBubble := func(t *testing.T) {
			synctest.Test(t, func(*testing.T) {
				time.Sleep(time.Until(now))
				run()
			})
		}
		// The test kits have only a testing.TB, and synctest needs a *testing.T.
		anyName := func(_, _ string) (bool, error) { return true, nil }
		testing.RunTests(anyName, []testing.InternalTest{{Name: "clock", F: inBubble}})
	}}
}

// emptyPools empties each sync.Pool, which takes two collections.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// experiment compares the results in two settings.
type experiment struct {
	first, second *setting
	what, cause   string
}

// These times differ in each field, and all plausible records are between them.
var (
	earliest = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // where the fake clock begins
	latest   = time.Date(2199, 7, 17, 13, 37, 41, 123_457_789, time.UTC)
)

// nearTimes returns a few clocks that are just after the first batch and the given times of records. Only those expose
// a function that asks whether a record is from today, or is recent.
func nearTimes(in *scripted.Input, ofRecords []time.Time) (near []time.Time) {
	const most = 4
	var candidates []time.Time
	if len(in.Batches) > 0 {
		candidates = append(candidates, in.Batches[0].Time)
	}
	for _, at := range append(candidates, ofRecords...) {
		isClose := func(other time.Time) bool { return at.Sub(other).Abs() < time.Minute }
		isInRange := at.After(earliest) && at.Before(latest)
		if isInRange && len(near) < most && !slices.ContainsFunc(near, isClose) {
			near = append(near, at.UTC().Add(time.Microsecond))
		}
	}
	return near
}

// experiments returns the variations. At any time, at least one of the zones has another date than UTC.
func experiments(isUnstable bool, near []time.Time) []experiment {
	const (
		zone       = "the local time zone"
		zoneCause  = "time.Local, which time.Unix and Time.Local also use; convert the time with UTC or In"
		clock      = "the clock"
		clockCause = "time.Now, time.Since or time.Until; use the record's time, or Batch.Time"
	)
	past := atTime(earliest)
	future := atTime(latest)
	if isUnstable { // only a clock that stands still can give the same results twice
		return []experiment{{past, future, clock, clockCause}}
	}
	all := []experiment{
		{unvaried, inZone("UTC+13:45", 13*time.Hour+45*time.Minute), zone, zoneCause},
		{unvaried, inZone("UTC-11:30", -11*time.Hour-30*time.Minute), zone, zoneCause},
		{past, future, clock, clockCause},
		{unvaried, past, clock, clockCause},
	}
	for _, at := range near {
		all = append(all, experiment{past, atTime(at), clock, clockCause})
	}
	return all
}

// subject is a pipeline with its input.
type subject struct {
	in    *scripted.Input
	build scripted.Build
	known map[*setting]result // of the first run in each setting
}

// result is the fingerprint of a run, or its failure.
type result struct {
	fingerprint uint64
	err         error
}

func (s subject) run(in *setting, observer probe.Observer) (r result) {
	in.during(func() { r.fingerprint, r.err = s.in.Fingerprint(context.Background(), s.build, observer) })
	return r
}

// first returns the fingerprint of the first run in a setting, or 0 if that fails.
func (s subject) first(in *setting) uint64 {
	if _, ok := s.known[in]; !ok {
		s.known[in] = s.run(in, nil)
	}
	return s.known[in].fingerprint
}

// isStable reports whether further runs in a setting have the results of the first. It calibrates calls with them.
func (s subject) isStable(in *setting, calls *purity.Comparer) bool {
	const repetitions = 3
	want := s.first(in)
	isStable := true
	calls.Calibrate(func() {
		for n := 0; n < repetitions && isStable; n++ {
			calls.NextRun()
			isStable = s.run(in, calls).fingerprint == want
		}
	})
	return isStable
}

// unchecked says why an experiment that has been tried proves nothing. It returns "" unless the batches have failed.
func (s subject) unchecked(e experiment) string {
	for _, in := range []*setting{e.first, e.second} {
		if err := s.known[in].err; err != nil {
			return fmt.Sprintf("%s: the batches fail when it is %s: %v", e.what, in.name, err)
		}
	}
	return ""
}

// try describes the difference between the settings of an experiment. It returns "" if there is none, or if the results
// also differ within one setting, as those of random numbers do.
func (s subject) try(e experiment) (difference string) {
	first, second := s.first(e.first), s.first(e.second)
	if first == second {
		return ""
	}
	var calls purity.Comparer
	if !s.isStable(e.first, &calls) || !s.isStable(e.second, &calls) {
		return ""
	}
	for _, in := range []*setting{e.first, e.second} {
		calls.NextRun()
		s.run(in, &calls)
	}
	difference = "the results depend on " + e.what
	settings := fmt.Sprintf("%s: %s, then %s", e.what, e.first.name, e.second.name)
	f := calls.Finding()
	switch {
	case f != nil:
		f.Varied = settings
		f.Cause = e.cause
		return difference + "\n" + f.String()
	case first == 0 || second == 0: // a setting itself may have made the run fail
		return ""
	}
	return fmt.Sprintf("%s\n  varied:       %s\n  likely cause: %s\n"+
		"  No step's function differs, so look at decoders, marshalers and the keys of static tables.",
		difference, settings, e.cause)
}
