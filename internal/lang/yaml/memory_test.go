//go:build !race

// These tests count allocated bytes, which the race detector inflates.

package yaml

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/txstate"
)

// allocated returns how many bytes f allocates in total, which bounds the memory that it needs.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func parseSteps(steps ...string) (*pipeline.Pipeline, error) {
	text := "pipeline: p\non_bad_record: skip\nsources: {s: {kafka: {brokers: ['b:1'], topics: [t]}, decode: string}}\n" +
		"streams:\n  out:\n    from: s\n    steps:\n      - set: {k: value}\n"
	for _, s := range steps {
		text += "      - " + s + "\n"
	}
	return Parse("p.yaml", []byte(text+"      - aggregate: {n: count()}\n"), pipeline.Options{})
}

func TestExpandingRecordsStayWithinAMemoryCap(t *testing.T) {
	const (
		memoryCap = 192 << 20
		tooLarge  = "more than 32 MiB"
		grow      = `set: {k: 'replace(k, "a", k)'}`
		letters   = `set: {l: 'split(value, "")'}`
	)
	for name, c := range map[string]struct {
		steps         []string
		size, records int
		cause         string // empty if the records are within the limits
	}{
		"replace":               {[]string{grow, grow}, 1000, 1, tooLarge},
		"many replaces":         {[]string{grow}, 1000, 300, ""},
		"doubled string":        {slices.Repeat([]string{"set: {k: k + k}"}, 40), 1000, 1, tooLarge},
		"doubled list":          {slices.Repeat([]string{"set: {k: '[k, k]'}"}, 40), 1000, 1, tooLarge},
		"join":                  {[]string{letters, "set: {k: 'join(l, k)'}"}, 10_000, 1, tooLarge},
		"regex_replace":         {[]string{`set: {k: 'regex_replace(k, "", k)'}`}, 100_000, 1, tooLarge},
		"nested map":            {[]string{letters, "set: {k: 'map(l, map(l, map(l, 1)))'}"}, 3000, 1, tooLarge},
		"two splits":            {[]string{`flat_map: {a: 'split(k, "")'}`, `flat_map: {b: 'split(k, "")'}`}, 1100, 1, "1,000,000 rows"},
		"two long lists":        {[]string{letters, "flat_map: {a: l}", "flat_map: {b: l}"}, 3000, 1, tooLarge},
		"many steps":            {slices.Repeat([]string{`set: {k: 'replace(value, "a", value)'}`}, 120), 3000, 1, "64 MiB in all"},
		"repeated key":          {[]string{`flat_map: {a: 'split(k, "")'}`, "group_by: [k]"}, 20_000, 1, "32 MiB in this step"},
		"repeated in a shuffle": {[]string{`flat_map: {a: 'split(k, "")'}`, "repartition: shuffle", "filter: k != a"}, 20_000, 1, "32 MiB in this step"},
		"text of the row":       {[]string{`flat_map: {a: 'split(k, "")'}`, "set: {b: upper(k)}"}, 20_000, 1, tooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := parseSteps(c.steps...)
			if err != nil {
				t.Fatal(err)
			}
			b, err := newBench(p, nil)
			if err != nil {
				t.Fatal(err)
			}
			in := input{partition: batch.Partition{Source: "s", Topic: "t"}}
			for i := range c.records {
				in.records = append(in.records, batch.Record{Offset: int64(i), Value: []byte(strings.Repeat("a", c.size))})
			}
			if n := allocated(func() { err = b.run(time.Unix(0, 0), txstate.NoTime, in) }); err != nil || n > memoryCap {
				t.Fatalf("%d MiB: %v", n>>20, err)
			}
			if c.cause == "" {
				if got, _ := b.state("out"); got != fmt.Sprintf("{\"n\": %d}\n", c.records) {
					t.Errorf("the state is %s", got)
				}
			} else if len(b.rejected) != 1 || !strings.Contains(b.rejected[0].Cause, c.cause) {
				t.Errorf("%d rows are rejected: %.300v", len(b.rejected), fmt.Sprint(b.rejected))
			}
		})
	}
}

func TestFailedRowsCopyTheirRecordWithinALimit(t *testing.T) {
	p, err := parseSteps(`flat_map: {a: 'split(k, "")'}`, "set: {b: int(a)}")
	if err != nil {
		t.Fatal(err)
	}
	b, err := newBench(p, nil)
	if err != nil {
		t.Fatal(err)
	}
	record := batch.Record{Value: []byte(strings.Repeat("a", 50_000))}
	in := input{partition: batch.Partition{Source: "s", Topic: "t"}, records: []batch.Record{record}}
	n := allocated(func() { err = b.run(time.Unix(0, 0), txstate.NoTime, in) })
	if err != nil || n > 192<<20 || len(b.rejected) == 0 {
		t.Errorf("%d MiB, %d rejected rows: %v", n>>20, len(b.rejected), err)
	}
}

func TestHugeConstantsAreAConfigurationError(t *testing.T) {
	x := `"a"`
	for range 12 {
		x = `replace(` + x + `, "a", "` + strings.Repeat("a", 30) + `")`
	}
	var err error
	n := allocated(func() { _, err = parseSteps("set: {k: '" + x + "'}") })
	if err == nil || !strings.Contains(err.Error(), "constants of the expression take more than 16 MiB") || n > 128<<20 {
		t.Errorf("%d MiB: %v", n>>20, err)
	}
}

func TestOversizedYAMLIsRefusedInLittleMemory(t *testing.T) {
	const n = 100_000
	numbered := func(n int, line func(i int) string) string {
		var b strings.Builder
		for i := range n {
			b.WriteString(line(i))
		}
		return b.String()
	}
	records := savedPipeline + "tests:\n  - name: t\n    batches:\n      - records:\n          in:\n"
	const item = "            - "
	for name, c := range map[string][2]string{
		"lists":       {"a: " + strings.Repeat("[", n) + strings.Repeat("]", n), "limit of 100 levels"},
		"mappings":    {strings.Repeat("{a: ", n) + strings.Repeat("}", n), "limit of 100 levels"},
		"block lists": {strings.Repeat("- ", n) + "a", "limit of 100 levels"},
		"indentation": {numbered(500, func(i int) string { return strings.Repeat(" ", i) + "a:\n" }), "limit of 100 levels"},
		"anchors":     {"a: " + strings.Repeat("&a ", n) + "b", "limit of 100 levels"},
		"long key":    {strings.Repeat("k", n) + ": [" + strings.Repeat("1,", n/2) + "]", "limit of 1024 bytes"},
		"many keys":   {numbered(n/2, func(i int) string { return fmt.Sprintf("k%d: 1\n", i) }), "limit of 10000 keys"},
		"large file":  {strings.Repeat("#", diag.MaxFileBytes+1), "limit of 1 MiB"},
		"cycle":       {records + item + "&a {x: *a, y: *a}\n", "refer to itself"},
		"aliases": {records + item + "&a0 [x]\n" + numbered(30, func(i int) string {
			return fmt.Sprintf("%s&a%d [*a%d, *a%[3]d, *a%[3]d]\n", item, i+1, i)
		}), "more than 100000 values"},
		"aliased text": {records + item + "&a " + strings.Repeat("x", n) + "\n" + strings.Repeat(item+"*a\n", 1000), "16 MiB"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := parseText(c[0])
		runtime.ReadMemStats(&after)
		if text := fmt.Sprint(err); !strings.Contains(text, c[1]) || len(text) > 4096 {
			t.Errorf("%s: expected a short error with %q, got %.500s", name, c[1], text)
		}
		if used := (after.TotalAlloc - before.TotalAlloc) >> 20; used > 256 {
			t.Errorf("%s: allocated %d MiB", name, used)
		}
	}
}
