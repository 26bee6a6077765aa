package main

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const repository = "../../.."

func TestQuerySelection(t *testing.T) {
	hasFlinkSQL := (&bench{root: repository}).flinkRuns
	for _, c := range []struct {
		list    string
		applies func(query) bool
		want    string // empty for an error
	}{
		{"q7,q04,q07", anyQuery, "q07 q04"},
		{"", query.joins, "q03 q04 q05 q06 q07 q08 q09 q20"},
		{"", query.updating, "q04 q06 q09 q12 q15 q16 q17 q18 q19"},
		{"", func(q query) bool { return !q.stateful() }, "q00 q01 q02 q10 q13 q14 q21 q22"},
		{"", func(q query) bool { return !hasFlinkSQL(q) }, "q06"},
		{"q0,q4", query.joins, "q04"},
		{"q0", query.joins, ""},
		{"q4,q23", anyQuery, ""},
		{"q4,", anyQuery, ""},
	} {
		queries, err := loadQueries(repository, c.list, c.applies)
		var names []string
		for _, q := range queries {
			names = append(names, q.name)
		}
		if got := strings.Join(names, " "); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%q selects %q, %v; want %q", c.list, got, err, c.want)
		}
	}
}

// TestEveryEventSourceMovesToKafka guards against a pipeline that would be measured on files while Flink reads Kafka.
func TestEveryEventSourceMovesToKafka(t *testing.T) {
	queries, err := loadQueries(repository, "", anyQuery)
	if err != nil || len(queries) != 23 {
		t.Fatalf("%d queries, %v", len(queries), err)
	}
	for _, q := range queries {
		got := strings.ReplaceAll(fromKafka(q.pipeline, "broker:1", "p-"), "side.jsonl", "")
		if strings.Contains(got, ".jsonl") || !strings.Contains(got, `kafka: {brokers: ["broker:1"], topics: [p-`) {
			t.Errorf("%s became\n%s", q.name, got)
		}
	}
}

func TestComparisonIsPerEventAndOmitsFailedQueries(t *testing.T) {
	large, small := Setup{Engine: engineOurs, Events: 1e7}, Setup{Engine: engineOurs, Events: 1e6}
	s := &suite{bench: &bench{}, queries: []query{{name: "q01"}, {name: "q02"}, {name: "q03"}}}
	add := func(setup Setup, name string, cpu, other float64) {
		setup.Query = name
		s.report.Nexmark = append(s.report.Nexmark, NexmarkRun{Setup: setup, CPU: cpu, Other: other, Written: 1500})
	}
	add(large, "q01", 20, 0)
	add(small, "q01", 1, 0)
	add(small, "q02", 1, 0)
	add(small, "q03", 2, 0.5)
	add(large, "q03", 160, 0)
	c, _ := s.comparison("scale", [2]string{"large", "small"}, large, small)
	if mean, lowest, highest := c.ratios(); math.Abs(mean-4) > 1e-9 || lowest != 2 || highest != 8 || !c.disturbed() {
		t.Errorf("mean %v, lowest %v, highest %v, disturbed %v", mean, lowest, highest, c.disturbed())
	}
	var out strings.Builder
	s.report.print(&out)
	for _, want := range []string{"| q03 | 16.00 | 2.00 | 8.00 | –; – | 1.5k; 1.5k |", "mean of 2 | | | 4.00 |"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, &out)
		}
	}
	if _, ok := s.comparison("none", c.Sides, large, Setup{Engine: engineFlink}); ok {
		t.Error("there is a comparison with an engine that has not run")
	}
}

func TestReuseKeepsOnlyComparableRunsOfPeers(t *testing.T) {
	run := func(engine, version string) NexmarkRun {
		return NexmarkRun{Setup: Setup{Engine: engine, Query: "q01"}, Version: version, CPU: 1}
	}
	want := []NexmarkRun{run(engineFlink, "2.3.0"), run(engineOracle, "v2"), run(engineFloor, "v2")}
	earlier := Report{Machine: "m", Cores: 2}
	earlier.Nexmark = append([]NexmarkRun{run(engineOurs, "v2"), run(engineOracle, "v1")}, want...)
	file := filepath.Join(t.TempDir(), "report.json")
	if err := earlier.save(file); err != nil {
		t.Fatal(err)
	}
	if got, err := earlier.reusable(file, "v2"); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := (&Report{Machine: "m", Cores: 8}).reusable(file, "v2"); err == nil {
		t.Error("runs from another machine were accepted")
	}
}

func TestStagedFilesAreNotResults(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"day=1/result-1", ".tridentd/result-2", ".part-0.inprogress", "part-1"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{filepath.Join(dir, "day=1/result-1"), filepath.Join(dir, "part-1")}
	if got, err := committedFiles(dir); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}
