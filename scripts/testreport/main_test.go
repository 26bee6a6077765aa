package main

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	var in strings.Builder
	for _, e := range [][4]string{
		{"build-output", "", "", "a.go:1: undefined: x\n"},
		{"run", "p", "TestGood"},
		{"output", "p", "TestGood", "a log line\n"},
		{"run", "q", "TestGood"},
		{"pass", "p", "TestGood"},
		{"output", "p", "", "PASS\n"},
		{"output", "p", "", "ok  \tp\t5s\n"},
		{"pass", "p"},
		{"run", "q", "TestBad"},
		{"output", "q", "TestBad/sub", "=== RUN   TestBad/sub\n"},
		{"output", "q", "TestBad/sub", "got 1, want 2\n"},
		{"fail", "q", "TestBad/sub"},
		{"pause", "q", "TestBad/parallel"},
		{"output", "q", "TestBad/parallel", "a log line\n"},
		{"pass", "q", "TestBad/parallel"},
		{"fail", "q", "TestBad"},
		{"output", "q", "TestGood", "panic: test timed out\n"},
		{"fail", "q"},
	} {
		err := json.NewEncoder(&in).Encode(event{Action: e[0], Package: e[1], Test: e[2], Output: e[3], Elapsed: 1})
		if err != nil {
			t.Fatal(err)
		}
	}
	in.WriteString("not JSON\n")

	var out, results strings.Builder
	if err := report(strings.NewReader(in.String()), &out, &results); err != nil {
		t.Fatal(err)
	}
	want := "a.go:1: undefined: x\nok  \tp\t5s\ngot 1, want 2\n--- FAIL: TestGood (did not finish)\npanic: test timed out\nnot JSON\n"
	if out.String() != want {
		t.Errorf("output:\n%s\nwant:\n%s", &out, want)
	}
	want = "pass\t1.0\tp\tTestGood\nfail\t2.0\tq\tTestBad\nfail\t0.0\tq\tTestGood\n"
	if results.String() != want {
		t.Errorf("results:\n%s\nwant:\n%s", &results, want)
	}
}

// go test attributes the last output of a process to the test that reported last, and then reports that test as passed.
func TestReportKeepsOutputAfterAPass(t *testing.T) {
	for _, passed := range []string{"TestOther", "TestKilled/sub"} {
		var in strings.Builder
		for _, e := range []event{
			{Action: "run", Test: "TestKilled"},
			{Action: "run", Test: passed},
			{Action: "output", Test: passed, Output: "a log line\n"},
			{Action: "output", Test: passed, Output: "--- PASS: " + passed + " (1.00s)\n"},
			{Action: "output", Test: passed, Output: "panic: in another goroutine\n"},
			{Action: "pass", Test: passed},
			{Action: "fail"},
		} {
			e.Package = "p"
			if err := json.NewEncoder(&in).Encode(e); err != nil {
				t.Fatal(err)
			}
		}
		var out strings.Builder
		if err := report(strings.NewReader(in.String()), &out, io.Discard); err != nil {
			t.Fatal(err)
		}
		if want := "panic: in another goroutine\n--- FAIL: TestKilled (did not finish)\n"; out.String() != want {
			t.Errorf("after %s has passed, the output is:\n%s\nwant:\n%s", passed, &out, want)
		}
	}
}

func TestReportRepeatsTheCauseAfterALongLog(t *testing.T) {
	events := []event{{Action: "run", Test: "TestBad"}, {Action: "output", Test: "TestBad", Output: "    a_test.go:1: exit 4\n"}}
	for range longOutput {
		events = append(events, event{Action: "output", Test: "TestBad", Output: "a log line\n"})
	}
	var in, out, results strings.Builder
	for _, e := range append(events, event{Action: "fail", Test: "TestBad"}) {
		e.Package = "p"
		if err := json.NewEncoder(&in).Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := report(strings.NewReader(in.String()), &out, &results); err != nil {
		t.Fatal(err)
	}
	if want := "a log line\nthe first message of TestBad: a_test.go:1: exit 4\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("output:\n%s\nwant the end:\n%s", &out, want)
	}
}
