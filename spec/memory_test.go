package spec

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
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

func parseSteps(steps ...string) (*Pipeline, error) {
	text := "pipeline: p\non_bad_record: skip\nsources: {s: {kafka: {brokers: ['b:1'], topics: [t]}, decode: string}}\n" +
		"streams:\n  out:\n    from: s\n    steps:\n      - set: {k: value}\n"
	for _, s := range steps {
		text += "      - " + s + "\n"
	}
	return Parse("p.yaml", []byte(text+"      - aggregate: {n: count()}\n"), Options{})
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
