package edits

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const yamlPipeline = `
pipeline: shop
batch: {max_records: 250}
sources:
  in:
    file: {paths: [in-*.jsonl]}
    decode: json
    types: {id: int, k: int, x: int, y: int, y1: int, note: string, at: timestamp}
    time: {field: at, lateness: 0s}
states:
  latest: {latest: {from: in, key: id, fields: [k, x, y, note, at]}}
streams:
  totals:
    from: %s
    steps: [%s {group_by: [k]}, {aggregate: {%s}, %s}]
  overall: {from: totals, steps: [{aggregate: {n: count(), total: sum(total), high: max(total)}}]}
`

// shape is all of a state but its aggregates.
type shape struct{ from, window, options string }

func (s shape) with(aggregates string) string {
	return fmt.Sprintf(yamlPipeline, s.from, s.window, aggregates, s.options)
}

var (
	plain    = shape{from: "in"}
	tumbling = shape{"in", "{window: {tumbling: 7m}},", ""}
	sessions = shape{"in", "{window: {session: 150s}},", ""}
)

func TestAggregatesInYAML(t *testing.T) {
	t.Parallel()
	const (
		lists         = "a: collect(note), n: count(), total: sum(x), b: collect(x), other: min(x)"
		otherLists    = "mean: avg(y), b: collect(x), c: collect(y), total: sum(x), other: max(y), rows: count()"
		distinct      = "a: count_distinct(note), total: sum(x), b: count_distinct(x)"
		otherDistinct = "c: count_distinct(y), b: count_distinct(x), total: sum(x), d: count_distinct(y)"
	)
	for name, c := range map[string]struct {
		shape
		before, after string
	}{
		"plain":                {plain, lists, otherLists},
		"TTL":                  {shape{"in", "", "ttl: 150s"}, lists, otherLists},
		"tumbling":             {tumbling, lists, otherLists},
		"sliding":              {shape{"in", "{window: {sliding: 6m, every: 3m}},", "emit: updates"}, lists, otherLists},
		"sessions":             {sessions, lists, otherLists},
		"count windows":        {shape{"in", "{window: {count: 800}},", ""}, lists, otherLists},
		"distinct":             {plain, distinct, otherDistinct},
		"distinct in windows":  {tumbling, distinct, otherDistinct},
		"first count_distinct": {plain, "total: sum(x)", "c: count_distinct(y), total: sum(x)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := newJob(t, "shop.yaml", c.with(c.before))
			j.run()
			j.deleteInput()
			j.edit(c.with(c.after))
			j.accept()
			j.run()
			j.equals(c.with(strings.ReplaceAll(c.after, "(y)", "(y1)")), "totals", "overall")

			j.deleteInput()
			j.edit(c.with("total: sum(x)"))
			j.accept()
			j.run()
			j.equals(c.with("total: sum(x)"), "totals", "overall")
		})
	}
}

func TestAggregatesOfUpdatingRowsInYAML(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]shape{
		"plain":       {from: "latest"},
		"with a copy": {"latest", "", "ttl: 1h, ttl_by: batch"},
		"windows":     {"latest", "{window: {tumbling: 24h, zone: Europe/Berlin}},", "emit: updates"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := newJob(t, "shop.yaml", s.with("low: min(y), total: sum(x), d: count_distinct(note), high: max(x)"))
			j.run()
			j.deleteInput()
			j.edit(s.with("total: sum(x), mean: avg(y)"))
			j.isRefused("--accept") // it would retract rows that it has not counted
			edited := s.with("total: sum(x), d: count_distinct(note), high: max(x)")
			j.edit(edited)
			j.accept()
			j.run()
			j.equals(edited, "totals", "overall")
		})
	}
}

func TestIntegersBecomeDecimalsInYAML(t *testing.T) {
	t.Parallel()
	text := tumbling.with("total: sum(x), low: min(x), n: count()")
	text = strings.Replace(text, "[k, x, y, note, at]", "[note]", 1)
	j := newJob(t, "shop.yaml", text)
	j.run()
	j.deleteInput()
	text = strings.Replace(text, "k: int, x: int", "k: decimal, x: decimal", 1)
	j.edit(text)
	j.accept()
	j.run()
	j.equals(text, "totals", "overall")
}

func TestSinksOfEditedAggregatesInYAML(t *testing.T) {
	t.Parallel()
	const sinks = `sinks:
  changes: {from: totals, file: {dir: changes}, changes: {op: op}}
  upserts: {from: totals, file: {dir: upserts}, changes: {op: op, key: [k]}}
  crowded: {from: totals, file: {dir: crowded}, changes: {op: op, key: [n]}}
`
	j := newJob(t, "shop.yaml", plain.with("low: min(x), total: sum(x), n: count()")+sinks)
	j.run()
	j.deleteInput()
	j.edit(plain.with("total: sum(x), n: count(), high: max(y)") + sinks)
	j.accept()
	j.run()
	j.deleteInput()
	j.edit(plain.with("total: sum(x), n: count()") + sinks)
	j.accept()
	j.run()

	want := map[int]int{}
	_, rows, _ := strings.Cut(j.do("query", "totals", "--format", "csv"), "\n")
	for line := range strings.Lines(rows) {
		var row sinkRow
		if _, err := fmt.Sscanf(line, "%d,%d,", &row.K, &row.Total); err != nil {
			t.Fatal(err)
		}
		want[row.K] = row.Total
	}
	added, latest := map[int]int{}, map[int]int{}
	for _, row := range j.written("changes") {
		if row.Op == "delete" {
			row.Total = -row.Total
		}
		added[row.K] += row.Total
	}
	for _, row := range j.written("upserts") {
		latest[row.K] = row.Total
	}
	if len(want) < 2 || !maps.Equal(added, want) || !maps.Equal(latest, want) {
		t.Errorf("the sinks have %v and %v, want %v", added, latest, want)
	}
}

type sinkRow struct {
	Op       string
	K, Total int
}

func readRows(t *testing.T, lines string) (all []sinkRow) {
	t.Helper()
	for line := range strings.Lines(lines) {
		var row sinkRow
		if err := json.Unmarshal([]byte(line), &row); err != nil {
			t.Fatal(err)
		}
		all = append(all, row)
	}
	return all
}

func (j *job) written(sink string) (all []sinkRow) {
	files, _ := filepath.Glob(filepath.Join(filepath.Dir(j.file), sink, "*.jsonl")) // the pattern is valid
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			j.t.Fatal(err)
		}
		all = append(all, readRows(j.t, string(text))...)
	}
	return all
}
