//go:build realkafka

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// runBench builds and runs the command, and returns its report.
func runBench(t *testing.T, args ...string) Report {
	root, err := testenv.Root()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -ldflags=-w") // debug information takes half of the time to link
	report := filepath.Join(t.TempDir(), "report.json")
	bin := filepath.Join(t.TempDir(), "bench")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", bin, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), bin, append([]string{"-root", root, "-json", report}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	b, err := os.ReadFile(report)
	if err != nil {
		t.Fatal(err)
	}
	var r Report
	if err := json.Unmarshal(b, &r); err != nil {
		t.Fatal(err)
	}
	return r
}

// TestBench runs the command on few records: every program must count right, and every scenario say what it measured.
func TestBench(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it needs a full run, because it builds the engine twice and runs eight benchmarks")
	}
	args := []string{
		"-n", "20000", "-rounds", "1", "-keys", "5000", "-seconds", "2", "-rate", "20000",
		"drain", "keys", "operators", "replay", "live", "latency", "restart", "digests",
	}
	wantRows, wantGoals := map[string]int{"drain": 3, "keys": 2, "operators": 4, "replay": 4, "digests": 2}, 21
	r := runBench(t, args...)
	rows := map[string]int{}
	for _, row := range r.Rows {
		rows[row.Scenario]++
		if row.Rate <= 0 || row.Ratio <= 0 || row.PeakMemory <= 0 || row.Runs != 1 {
			t.Errorf("%+v", row)
		}
	}
	for scenario, want := range wantRows {
		if rows[scenario] != want {
			t.Errorf("%s has %d rows, want %d", scenario, rows[scenario], want)
		}
	}
	figures := map[string]float64{}
	for _, f := range r.Figures {
		figures[f.Scenario+": "+f.Name] = f.Value
	}
	for _, name := range []string{
		"live: sent", "restart: data directory", "restart: longest from SIGTERM to the end",
		"latency: produce to acknowledged, p50", "latency: produce to synced by a bare consumer, p99", "latency: produce to committed and synced, p99",
	} {
		if figures[name] <= 0 {
			t.Errorf("%s is %v", name, figures[name])
		}
	}
	if testenv.Full() && figures["latency: produce to committed and synced, p50"] < figures["latency: produce to acknowledged, p50"]/2 {
		t.Errorf("commits came long before acknowledgements: %v", figures)
	}
	if len(r.Goals) != wantGoals {
		t.Errorf("%d goals, want %d: %+v", len(r.Goals), wantGoals, r.Goals)
	}
}

// The command fails unless a window and a view have the model's rows after live input.
func TestLiveEverydayJobs(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it needs a full run, because it builds the engine and the benchmarks")
	}
	r := runBench(t, "-jobs", "hop,view", "-rates", "200", "-rounds", "1", "-seconds", "1", "-warm-up", "0s",
		"-probe", "1ms", "everyday-live")
	figures := map[string]float64{}
	for _, f := range r.Figures {
		figures[f.Scenario+": "+f.Name] = f.Value
	}
	for _, name := range []string{
		"hop at 200/s: rows of the result", "view at 200/s: rows of the result",
		"view at 200/s: this build: median delay of read_after",
	} {
		if figures["everyday-live: "+name] <= 0 {
			t.Errorf("the figure %q is missing: %v", name, figures)
		}
	}
}
