package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// hourly counts records by the hour, and keeps how often each hour was sent on.
const hourly = `pipeline: p
batch: {max_records: 1}
sources:
  s: {file: {paths: [in.jsonl]}, decode: json, types: {at: timestamp, other: timestamp}, time: {field: at, lateness: 1h}}
streams:
  plain: {from: s, steps: [{aggregate: {n: count()}}]}
  hours: {from: s, steps: [{window: {tumbling: 1h}}, {aggregate: {n: count()}}]}
  sent: {from: hours, steps: [{group_by: window_start}, {aggregate: {times: count()}}]}
`

func atHours(hours ...int) string {
	var b strings.Builder
	for _, h := range hours {
		fmt.Fprintf(&b, `{"at":"2026-01-01T%02d:00:00Z","other":"2025-01-01T00:00:00Z"}`+"\n", h)
	}
	return b.String()
}

// onceEach are the rows of a state in which each of the hours counts 1.
func onceEach(hours ...int) (rows []string) {
	for _, h := range hours {
		rows = append(rows, fmt.Sprintf("2026-01-01T%02d:00:00Z,1", h))
	}
	return rows
}

func migrates(j *e2e.Job, want int, flags ...string) string {
	j.T.Helper()
	code, _, errs := j.Command(append([]string{"migrate"}, flags...)...)
	if code != want {
		j.T.Fatalf("migrate: exit %d, want %d\n%s", code, want, errs)
	}
	return errs
}

// TestRebuiltWindowsAreSentOnce, whatever the lateness becomes. A larger one brings back what was late.
func TestRebuiltWindowsAreSentOnce(t *testing.T) {
	t.Parallel()
	for lateness, first := range map[string]int{"0s": 1, "1h": 1, "5h": 0} {
		j := e2e.NewJob(t, nil, hourly)
		j.Put("in.jsonl", atHours(1, 2, 3, 4, 0, 5, 6))
		j.Run(0)
		j.Rewrite(nil, strings.Replace(hourly, "lateness: 1h", "lateness: "+lateness, 1))
		migrates(j, 0, "--rebuild", "hours")
		j.Holds("hours", onceEach(0, 1, 2, 3, 4, 5, 6)[first:]...)
		j.Put("in.jsonl", atHours(1, 2, 3, 4, 0, 5, 6, 20))
		j.Run(0)
		j.Holds("sent", onceEach(1, 2, 3, 4, 5, 6)...)
	}
}

// TestRetimedSource: a source's time begins anew with another input, and never under windows that are kept.
func TestRetimedSource(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, hourly)
	j.Put("in.jsonl", atHours(1, 2, 3, 4))
	j.Run(0)
	j.Rewrite(nil, strings.Replace(hourly, "field: at", "field: other", 1))
	j.Tells(migrates(j, 2, "--accept", "--rebuild", "plain"), "--rebuild hours")

	if err := os.Rename(filepath.Join(j.Dir, "in.jsonl"), filepath.Join(j.Dir, "copy.jsonl")); err != nil {
		t.Fatal(err)
	}
	j.Rewrite(nil, strings.Replace(hourly, "in.jsonl", "copy.jsonl", 1))
	migrates(j, 0, "--accept", "--rebuild", "hours", "--from-input")
	j.Run(0)
	j.Holds("hours", onceEach(1, 2, 3, 4)...)
}

func TestSourceRenamedWhileItIsLoaded(t *testing.T) {
	t.Parallel()
	const text = `pipeline: p
batch: {max_records: 1}
sources:
  old: {file: {paths: [table.jsonl]}, decode: json, types: {k: string}, load: first}
  s: {file: {paths: [in.jsonl]}, decode: json, types: {k: string}}
states: {t: {latest: {from: old, key: k}}}
streams: {found: {from: s, steps: [{lookup: {state: t, key: k, as: p, kind: inner}}, {aggregate: {n: count()}}]}}
`
	j := e2e.NewJob(t, nil, text)
	j.Put("table.jsonl", e2e.Lines(`{"k":"z"}`, "bad")+e2e.Lines(e2e.Times(20, `{"k":"z"}`)...)+e2e.Lines(`{"k":"a"}`))
	j.Put("in.jsonl", e2e.Lines(`{"k":"a"}`))
	j.Run(4)
	j.Rewrite(nil, strings.ReplaceAll(text, "old", "new")+"on_bad_record: skip\n")
	migrates(j, 0, "--rename", "source:old=new")
	j.Run(0)
	j.Holds("found", "1")
}
