package retest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"sync"

	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/verify/purity"
)

const dependsOnHistory = "the results depend on what the process has computed before"

// ownJob returns the job of this process, or nil if it is not a child.
var ownJob = sync.OnceValue(func() *job {
	var j job
	if json.Unmarshal([]byte(os.Getenv(jobVar)), &j) != nil {
		return nil
	}
	return &j
})

// BeforeRun must be called before a test's own run of a pipeline. It does nothing unless the process is a child.
func BeforeRun(in *scripted.Input, pl *plan.Plan) error {
	j := ownJob()
	if j == nil {
		return nil
	}
	build := func() (*plan.Plan, error) { return pl, nil }
	if j.ChecksFirstRun {
		return j.checkFirstRun(subject{in, build, map[*setting]result{}})
	}
	j.Priming.run(in, build)
	return nil
}

// do does the job. It writes the report after each part, because a fake clock can end the process.
func (j *job) do(build scripted.Build) error {
	var sent sentInput
	if err := readJSON(j.Dir, inputFile, &sent); err != nil {
		return err
	}
	s := subject{sent.input(), build, map[*setting]result{}}
	if j.ChecksFirstRun {
		if err := j.checkFirstRun(s); err != nil || j.hasReported {
			return err
		}
		return writeJSON(j.Dir, reportFile, report{IsComplete: true})
	}
	j.Priming.run(s.in, build)
	if !j.Varies {
		r, err := j.observe(s)
		return errors.Join(err, writeJSON(j.Dir, reportFile, r))
	}
	var r report
	var times purity.Times
	if !j.IsUnstable {
		s.known[unvaried] = s.run(unvaried, &times)
		r.Fingerprint = s.first(unvaried)
	}
	for _, e := range experiments(j.IsUnstable, nearTimes(s.in, times.Sample())) {
		if err := writeJSON(j.Dir, reportFile, r); err != nil {
			return err
		}
		r.Difference = s.try(e)
		if r.Difference != "" {
			break
		}
		r.Unchecked = cmp.Or(r.Unchecked, s.unchecked(e))
	}
	r.IsComplete = true
	return writeJSON(j.Dir, reportFile, r)
}

// observe runs the batches once, and saves or compares their calls if the job says so.
func (j *job) observe(s subject) (r report, err error) {
	if !j.SavesCalls && !j.ComparesCalls {
		return report{Fingerprint: s.first(unvaried), IsComplete: true}, nil
	}
	var calls purity.Comparer
	path := filepath.Join(j.Dir, callsFile)
	if j.ComparesCalls {
		if !s.isStable(unvaried, &calls) {
			return report{IsComplete: true}, nil
		}
		saved, err := os.ReadFile(path)
		if err != nil {
			return r, err
		}
		if err := calls.Load(bytes.NewReader(saved)); err != nil {
			return r, err
		}
	}
	calls.NextRun()
	r = report{Fingerprint: s.run(unvaried, &calls).fingerprint, IsComplete: true}
	if f := calls.Finding(); f != nil {
		f.Varied = "a new process, which has first seen other records, or another order"
		f.Cause = "a global variable that calls fill, such as a cache of ids; keep it in a state"
		r.Difference = dependsOnHistory + "\n" + f.String()
	}
	if j.SavesCalls {
		var saved bytes.Buffer
		err = errors.Join(calls.Save(&saved), os.WriteFile(path, saved.Bytes(), 0o600))
	}
	return r, err
}
