package runaway

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
)

const views = `SET view_timeout = '3s';
CREATE TABLE t (id int PRIMARY KEY, k int, at timestamptz) WITH (connector = 'file', paths = 't.csv', format = 'csv');
CREATE TABLE stream (k int) WITH (connector = 'file', paths = 's.csv', format = 'csv');
CREATE MATERIALIZED VIEW pairs AS SELECT a.id, b.id AS other FROM t a JOIN t b USING (k);
CREATE MATERIALIZED VIEW mixed AS SELECT id FROM t JOIN stream USING (k);
CREATE MATERIALIZED VIEW exempt WITH (timeout = 0) AS SELECT a.id FROM t a JOIN t b USING (at);
CREATE MATERIALIZED VIEW over_exempt AS SELECT max(id) FROM exempt;
CREATE MATERIALIZED VIEW patient WITH (timeout = '1m') AS SELECT k, count(*) FROM t GROUP BY k;
CREATE MATERIALIZED VIEW recent AS SELECT k, max(id) FROM t WHERE at > now() GROUP BY k;`

func compile(t *testing.T) *plan.Plan {
	t.Helper()
	parsed, err := sql.Parse("views.sql", []byte(views), pipeline.Options{})
	if err != nil {
		t.Fatal(err)
	}
	p, err := parsed.Compile()
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestJudge(t *testing.T) {
	p := compile(t)
	read := func(source string, records int64) effort.Usage {
		return effort.Usage{Stage: slices.IndexFunc(p.Sources, func(s *plan.Source) bool { return s.ID == source }), Records: records}
	}
	in := func(relation, role string, u effort.Usage) effort.Usage {
		for i, e := range p.Exchanges {
			if x := operatorOf(p, e); x != nil && x.Name == e.Name && x.Role == role && slices.Contains(x.Serves, relation) {
				u.Stage = len(p.Sources) + i
				return u
			}
		}
		t.Fatalf("%s has no %q", relation, role)
		return u
	}
	const free = 1000
	ten, wild := read("t", 10), effort.Usage{Worked: 3 * time.Second, Examined: 1001}
	fill := func(patience float64, freeBefore int64) *Fill {
		return &Fill{
			Computes: func(*plan.Internal) bool { return true }, Patience: func(*plan.Internal) float64 { return patience },
			FreeBefore: freeBefore,
		}
	}
	check := func(name, want string, f *Fill, usage ...effort.Usage) {
		t.Helper()
		g, got := &Guard{Plan: p, FreeBytes: func() int64 { return free }, Fill: f}, ""
		if e := g.Judge(&monitor.Work{Plan: p}, usage); e != nil {
			got = e.Error()
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	const late = "the join in view pairs (views.sql:4) has exceeded its timeout of "
	check("both limits", late+"3s, and examined 1,001 rows for 10 rows", nil, ten, in("pairs", "join", wild))
	check("in time", "", nil, ten, in("pairs", "join", effort.Usage{Worked: time.Second, Examined: 1e9}))
	check("a slow machine", "", nil, ten, in("pairs", "join", effort.Usage{Worked: time.Hour, Examined: 1000}))
	check("another table's input", late, nil, read("stream", 1e6), ten, in("pairs", "join", wild))
	check("a later step takes the time", late, nil, ten, in("pairs", "join", effort.Usage{Emitted: 1001}), in("pairs", "", wild))
	check("TRUNCATE", "", nil, read("t", 1), in("t", "", effort.Usage{Emitted: 1001}), in("pairs", "join", wild))
	check("a table", "", nil, ten, in("t", "", wild))
	check("a stream", "", nil, ten, in("mixed", "join of stream and t", wild))
	check("timeout 0", "", nil, ten, in("exempt", "join", wild))
	check("a longer timeout", "", nil, ten, in("patient", "GROUP BY", wild))
	check("the clock", "", nil, in("recent", "condition on now()", effort.Usage{Timers: 1, Emitted: 1001}), in("recent", "GROUP BY", wild))
	check("no clock", "the GROUP BY in view recent", nil, ten, in("recent", "GROUP BY", wild))

	const disk = "half of the free disk"
	check("multiplied rows", disk, nil, ten, in("pairs", "join", effort.Usage{Emitted: 50, Spilled: free + 1}))
	check("enough disk", "", nil, ten, in("pairs", "join", effort.Usage{Emitted: 50, Spilled: free - 1}))
	check("a large transaction", "", nil, ten, in("pairs", "join", effort.Usage{Emitted: 20, Spilled: free + 1}))
	check("a first try", late, fill(1, free), ten, in("pairs", "join", wild))
	check("a second try", "", fill(2, free), ten, in("pairs", "join", wild))
	check("a new view", "", fill(0, free), ten, in("pairs", "join", wild))
	check("the disk in a fill", disk, fill(0, 3*free), ten, in("pairs", "join", effort.Usage{Emitted: 50}))
}

func TestInvalidTimeoutsAreRefused(t *testing.T) {
	for option, want := range map[string]string{
		"timeout = 5":                    "a duration is a number and a unit",
		"timeout = '-1s'":                "negative",
		"timeout = '1s', timeout = '2s'": "given twice",
		"time_out = '1s'":                "takes only the options timeout",
	} {
		_, err := sql.Parse("views.sql", []byte(strings.Replace(views, "timeout = 0", option, 1)), pipeline.Options{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", option, err, want)
		}
	}
}
