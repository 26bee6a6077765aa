package retest

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// A child starts as this process did, whatever a test has changed since.
var (
	startEnv    = os.Environ()
	startDir, _ = os.Getwd() // without it, the child starts in the current directory
)

// parent starts the children of one check.
type parent struct {
	*Check
	timeout time.Duration // of each child
	dir     string
	// unchecked describes the variations that were made, but prove nothing about this pipeline.
	unchecked []string
}

// vary implements scripted.Options.Elsewhere. Its error says that a child could not do its job.
func (p *parent) vary(in *scripted.Input, fingerprint uint64) (difference string, err error) {
	dir, remove, err := scratch.Make("", "tridentd-test-")
	if err != nil {
		return "", err
	}
	defer remove() //nolint:errcheck // the next check removes what is left
	p.dir = dir
	if err := writeJSON(dir, inputFile, sentOf(in)); err != nil {
		return "", err
	}
	isRecorded := len(in.Batches) > 0 && in.Batches[0].Chain != 0 // the run that differs may be the first, which has recorded
	if fingerprint != 0 || isRecorded {
		if r, err := p.start(job{ChecksFirstRun: true}); r.Difference != "" || err != nil {
			return r.Difference, err
		}
	}
	if fingerprint == 0 {
		r, err := p.start(job{Varies: true, IsUnstable: true})
		return r.Difference, err
	}
	varied, err := p.start(job{Varies: true, Priming: lastLeads})
	switch {
	case varied.Difference != "" || err != nil:
		return varied.Difference, err
	case !varied.IsComplete:
		return "", fmt.Errorf("a child process has ended while it varied the clock: %s", p.output())
	case varied.Unchecked != "":
		p.unchecked = append(p.unchecked, varied.Unchecked)
	}
	difference, err = p.tryPrimings(in, fingerprint, varied.Fingerprint)
	if errors.Is(err, errOwnResults) {
		p.unchecked = append(p.unchecked, "global variables: "+err.Error())
		return "", nil
	}
	return difference, err
}

var errOwnResults = errors.New("each process has other results, so the test's pipeline or services differ between them")

// tryPrimings looks for a priming that changes the results. plain is the parent's fingerprint, and primed is that of
// the child with the first priming, which has already run.
func (p *parent) tryPrimings(in *scripted.Input, plain, primed uint64) (difference string, err error) {
	for i, how := range primingsOf(in) {
		if i > 0 {
			r, err := p.start(job{Priming: how})
			if err != nil {
				return "", err
			}
			primed = r.Fingerprint
		}
		if primed != plain {
			return p.blamePriming(how, primed)
		}
	}
	return "", nil
}

// blamePriming finds out whether a child's results differ from the parent's because it has primed global variables. A
// test can also give each process another pipeline, for example with a random key. So the results must follow the
// priming several times, and a function must be at fault.
func (p *parent) blamePriming(how priming, primed uint64) (difference string, err error) {
	const rounds = 2
	var plain uint64
	for round := range rounds {
		r, err := p.start(job{SavesCalls: true})
		switch {
		case err != nil:
			return "", err
		case r.Fingerprint == primed || round > 0 && r.Fingerprint != plain:
			return "", errOwnResults
		}
		plain = r.Fingerprint
		r, err = p.start(job{Priming: how, ComparesCalls: true})
		switch {
		case err != nil:
			return "", err
		case r.Fingerprint != primed || r.Difference == "":
			return "", errOwnResults
		}
		difference = r.Difference
	}
	return difference, nil
}

// start runs a child process, and returns its report.
func (p *parent) start(j job) (r report, err error) {
	j.Test = p.test
	j.Check = p.number
	j.Dir = p.dir
	encoded, errJob := json.Marshal(j)
	binary, errBinary := os.Executable()
	if err := errors.Join(errJob, errBinary, os.RemoveAll(filepath.Join(p.dir, reportFile))); err != nil {
		return r, err
	}
	output, err := os.Create(filepath.Join(p.dir, outputFile))
	if err != nil {
		return r, err
	}
	defer output.Close() //nolint:errcheck // only the child writes to it
	ctx, cancel := context.WithTimeout(p.t.Context(), p.timeout)
	defer cancel()
	child := exec.CommandContext(ctx, binary, p.arguments()...)
	child.Dir = startDir
	child.Env = append(slices.Clip(startEnv), jobVar+"="+string(encoded))
	child.Stdout = output
	child.Stderr = output
	failure := child.Run() // the test may fail there for reasons of its own, so only the report counts
	if readJSON(p.dir, reportFile, &r) != nil {
		cause := errors.Join(ctx.Err(), failure, errors.New(p.output()))
		return r, fmt.Errorf("a child process has not reached this call: %w", cause)
	}
	return r, nil
}

// arguments select the test, and pass on the flags that the program has defined itself.
func (p *parent) arguments() []string {
	levels := strings.Split(p.test, "/")
	for i, name := range levels {
		levels[i] = "^" + regexp.QuoteMeta(name) + "$"
	}
	// The child's own timeout ends it if the parent is killed.
	all := []string{"-test.run=" + strings.Join(levels, "/"), "-test.timeout=" + (2 * p.timeout).String()}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || f.Name == "test.short" {
			all = append(all, "-"+f.Name+"="+f.Value.String())
		}
	})
	return all
}

// output returns the beginning of what the last child has printed.
func (p *parent) output() string {
	const shown = 500
	b, err := os.ReadFile(filepath.Join(p.dir, outputFile))
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(b[:min(len(b), shown)]))
}
