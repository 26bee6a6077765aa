// Command testreport reads the output of go test -json. It prints what go test prints without -v: a line for each
// package, and the output of what failed. It appends one line for each top-level test to the file that its argument
// names, for scripts/test to summarize:
//
//	pass|fail|skip <tab> seconds <tab> package <tab> test
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go test -json ... | testreport RESULTS")
		os.Exit(2)
	}
	results, err := os.OpenFile(os.Args[1], os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err == nil {
		err = errors.Join(report(os.Stdin, os.Stdout, results), results.Close())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

// event is one line of the input; see go doc test2json.
type event struct {
	Time    time.Time
	Action  string
	Package string
	Test    string
	Output  string
}

// test is a top-level test that has not ended.
type test struct {
	// began is when the test started or resumed. The elapsed time that go test reports leaves out parallel subtests.
	began  time.Time
	output strings.Builder
}

// suite is a package whose tests are running.
type suite struct {
	name         string
	out, results io.Writer
	running      map[string]*test
}

func report(in io.Reader, out, results io.Writer) error {
	suites := map[string]*suite{}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		var e event
		switch {
		case json.Unmarshal(lines.Bytes(), &e) != nil:
			fmt.Fprintln(out, lines.Text())
		case e.Package == "": // output of the compiler
			fmt.Fprint(out, e.Output)
		default:
			if suites[e.Package] == nil {
				suites[e.Package] = &suite{name: e.Package, out: out, results: results, running: map[string]*test{}}
			}
			suites[e.Package].handle(e)
		}
	}
	return lines.Err()
}

func (s *suite) handle(e event) {
	name, _, isSubtest := strings.Cut(e.Test, "/")
	t := s.running[name]
	switch {
	case e.Action == "output" && (strings.HasPrefix(e.Output, "=== ") || e.Output == "PASS\n" || strings.HasPrefix(e.Output, "? ")):
	case e.Action == "output" && t != nil:
		t.output.WriteString(e.Output)
	case e.Action == "output":
		fmt.Fprint(s.out, e.Output)
	case isSubtest:
	case e.Action == "run":
		s.running[name] = &test{began: e.Time}
	case e.Action == "cont" && t != nil:
		t.began = e.Time
	case e.Action != "pass" && e.Action != "fail" && e.Action != "skip":
	case t != nil:
		s.end(name, e.Action, e.Time)
	case name == "": // a panic or a timeout ends the package before its tests
		for _, name := range slices.Sorted(maps.Keys(s.running)) {
			fmt.Fprintf(s.out, "--- FAIL: %s (did not finish)\n", name)
			s.end(name, "fail", e.Time)
		}
	}
}

func (s *suite) end(name, outcome string, at time.Time) {
	t := s.running[name]
	delete(s.running, name)
	if outcome != "pass" {
		fmt.Fprint(s.out, t.output.String())
	}
	fmt.Fprintf(s.results, "%s\t%.1f\t%s\t%s\n", outcome, at.Sub(t.began).Seconds(), s.name, name)
}
