// Package retest extends the determinism check of the test kits by what a process cannot vary without disturbing
// other tests: the clock, the local time zone, and global variables that earlier runs have filled.
//
// A function cannot be sent to another process. So the parent starts the test binary again, for the calling test alone.
// When the child reaches the same check, it takes the pipeline from its own test and the input from the parent, writes
// a report, and ends the test. If it does not get there, the check fails.
package retest

import (
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// InProcessVar is the environment variable that turns child processes off if it is 1.
const InProcessVar = "TRIDENTD_TEST_IN_PROCESS"

// Check is one call of a test kit's determinism check.
type Check struct {
	t      testing.TB
	build  scripted.Build
	test   string // the name of the test; empty if it cannot be run again
	number int    // among the checks of its test, from 1
}

// Begin returns a check. In a child process it ends the test, or returns nil if the child is meant for a later check.
func Begin(t testing.TB, build scripted.Build) *Check {
	t.Helper()
	c := &Check{t: t, build: build, test: nameOf(t)}
	if c.test == "" {
		return c
	}
	c.number = countCheck(t)
	j := ownJob()
	if j == nil {
		return c
	}
	if j.Test == c.test && j.Check == c.number {
		if err := j.do(build); err != nil {
			t.Fatal(err)
		}
		t.SkipNow() // the test's cleanup functions still run
	}
	return nil
}

// nameOf returns the name of a test. It returns "" for a stand-in that embeds a nil testing.TB, as an example may use,
// and in a program that is not a test.
func nameOf(t testing.TB) (name string) {
	if !testing.Testing() {
		return ""
	}
	defer func() {
		if recover() != nil {
			name = ""
		}
	}()
	return t.Name()
}

var (
	checksMu sync.Mutex
	checks   = map[string]int{} // by the name of a running test
)

func countCheck(t testing.TB) int {
	checksMu.Lock()
	defer checksMu.Unlock()
	name := t.Name()
	checks[name]++
	t.Cleanup(func() {
		checksMu.Lock()
		defer checksMu.Unlock()
		delete(checks, name)
	})
	return checks[name]
}

// Verify is scripted.Input.Verify with the variations of a child process. If a child cannot make them, it describes that
// as a difference.
func (c *Check) Verify(in *scripted.Input, o scripted.Options) (difference string, err error) {
	c.t.Helper()
	p := &parent{Check: c}
	var failure error // of a child
	began := time.Now()
	if c.test != "" && !o.InProcess && os.Getenv(InProcessVar) != "1" {
		o.Elsewhere = func(fingerprint uint64) (difference string) {
			p.timeout = time.Minute + 20*time.Since(began)
			difference, failure = p.vary(in, fingerprint)
			return difference
		}
	}
	difference, err = in.Verify(c.t.Context(), c.build, o)
	switch {
	case difference != "" || err != nil:
		return difference, err
	case failure != nil:
		return fmt.Sprintf(notChecked, failure), nil
	}
	for _, what := range p.unchecked {
		c.t.Logf("not checked: %s", what)
	}
	return "", nil
}

// notChecked is the failure of a check whose child could not do its job.
const notChecked = `the clock, the time zone and global variables could not be checked: %v
The child runs this test again up to the check, and runs each pipeline of enginetest.Run some more times first.
If those runs change the test's results, look for a global variable, or give the check a test of its own.
If the test cannot run twice, leave these variations out with ` + InProcessVar + `=1 in its environment.`
