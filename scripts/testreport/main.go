// Command testreport reads the output of go test -json. It prints what go test prints without -v: a line for each
// package, and the output of what failed. It appends one line for each top-level test to the file that its argument
// names, for scripts/test to summarize:
//
//	pass|fail|skip <tab> seconds <tab> package <tab> test
//
// It also measures the CPU time of a run. With -exec and -toolexec, it runs a test binary or a tool for the flag of the
// same name of go test, and records its time in the file that TRIDENTD_TEST_CPU names. With -cpu, it reads that file from
// its standard input and prints a table. The further arguments are prefixes, which it removes from the names.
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
)

const help = `usage: go test -json -exec 'testreport -exec' -toolexec 'testreport -toolexec' ... | testreport RESULTS
       testreport -cpu PREFIX... <"$TRIDENTD_TEST_CPU"`

func main() {
	args := os.Args[1:]
	var err error
	switch {
	case len(args) > 1 && args[0] == "-exec":
		os.Exit(execute(args[1:], os.Stdout))
	case len(args) > 1 && args[0] == "-toolexec":
		os.Exit(executeTool(args[1:]))
	case len(args) > 1 && args[0] == "-cpu":
		err = printUsage(os.Stdin, os.Stdout, args[1:])
	case len(args) == 1:
		err = reportTo(args[0])
	default:
		fmt.Fprintln(os.Stderr, help)
		os.Exit(2)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

// reportTo reads events from the standard input, and appends the results of their tests to a file.
func reportTo(path string) error {
	results, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(report(os.Stdin, os.Stdout, results), results.Close())
}

// event is one line of the input; see go doc test2json.
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
	Elapsed float64
}

// test is a top-level test that has not ended.
type test struct {
	output []event // without that of subtests that have passed
	// parallel holds the parallel subtests, and seconds their time, which go test leaves out of their parent's.
	parallel map[string]bool
	seconds  float64
}

// suite is a package whose tests are running.
type suite struct {
	name         string
	out, results io.Writer
	running      map[string]*test
	// passed is the test whose "--- PASS" line came last. go test attributes all output to it until another test
	// reports, including the message with which the process dies.
	passed string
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
	switch e.Action {
	case "run":
		if !isSubtest {
			s.running[name] = &test{parallel: map[string]bool{}}
		}
	case "pause":
		if t != nil {
			t.parallel[e.Test] = true
		}
	case "output":
		switch {
		case strings.HasPrefix(e.Output, "=== "), strings.HasPrefix(e.Output, "? "), e.Output == "PASS\n":
		case strings.HasPrefix(strings.TrimSpace(e.Output), "--- PASS: "+e.Test+" ("):
			s.passed = e.Test
		case t != nil && e.Test != s.passed:
			t.output = append(t.output, e)
		default:
			fmt.Fprint(s.out, e.Output)
		}
	case "pass", "fail", "skip":
		s.passed = ""
		switch {
		case name == "": // a panic or a timeout ends the package before its tests
			for _, name := range slices.Sorted(maps.Keys(s.running)) {
				fmt.Fprintf(s.out, "--- FAIL: %s (did not finish)\n", name)
				s.end(event{Action: "fail", Test: name})
			}
		case t == nil:
		case isSubtest:
			t.endSubtest(e)
		default:
			s.end(e)
		}
	}
}

func (t *test) endSubtest(e event) {
	if t.parallel[e.Test] {
		t.seconds += e.Elapsed
	}
	if e.Action == "pass" {
		t.output = slices.DeleteFunc(t.output, func(o event) bool { return o.Test == e.Test })
	}
}

// longOutput is the number of lines beyond which the first one is repeated. The logs of a test's processes follow the
// message that says why it has failed, and an excerpt from the end would lack that.
const longOutput = 10

func (s *suite) end(e event) {
	t := s.running[e.Test]
	delete(s.running, e.Test)
	if e.Action != "pass" {
		for _, o := range t.output {
			fmt.Fprint(s.out, o.Output)
		}
	}
	if e.Action == "fail" && len(t.output) > longOutput {
		fmt.Fprintf(s.out, "the first message of %s: %s\n", e.Test, strings.TrimSpace(t.output[0].Output))
	}
	fmt.Fprintf(s.results, "%s\t%.1f\t%s\t%s\n", e.Action, t.seconds+e.Elapsed, s.name, e.Test)
}
