package sql

import (
	"fmt"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

func TestThePeriodOfASteadyStream(t *testing.T) {
	const (
		ms     = time.Millisecond
		table  = "CREATE TABLE o (id text, n bigint, at timestamptz) WITH (connector = 'file', paths = 'o', format = 'json', event_time = 'at', %s);\n"
		sums   = "SELECT window_start, sum(n) AS n FROM o, tumble(at, interval '1 hour') GROUP BY window_start;\n"
		closed = "CREATE TABLE closed WITH (connector = 'sqlite', path = 'a.db', table = 't', emit = 'final') AS " + sums
		open   = "CREATE TABLE changing WITH (connector = 'sqlite', path = 'b.db', table = 't', emit = 'updates') AS " + sums
		copied = "CREATE TABLE copied WITH (connector = 'sqlite', path = 'c.db', table = 't') AS SELECT id FROM o;\n"
		joined = `CREATE TABLE p (id text, n bigint, at timestamptz)
			WITH (connector = 'file', paths = 'p', format = 'json', event_time = 'at', lateness = '1m');
			CREATE TABLE joined WITH (connector = 'sqlite', path = 'd.db', table = 't', emit = 'final') AS
			SELECT o.id FROM o LEFT JOIN p ON p.id = o.id AND p.at BETWEEN o.at AND o.at + interval '1 hour' `
	)
	for name, c := range map[string]struct {
		options, statements string
		want                time.Duration
	}{
		"records reach a sink":    {"lateness = '1m'", copied, 100 * ms},
		"open windows":            {"lateness = '1m'", open, 100 * ms},
		"closed windows":          {"lateness = '20s'", closed, 400 * ms},
		"a long lateness":         {"lateness = '1h'", closed, time.Second},
		"a short lateness":        {"lateness = '1s'", closed, 100 * ms},
		"the shortest wins":       {"lateness = '1m'", closed + copied, 100 * ms},
		"a view":                  {"lateness = '1m'", closed + "CREATE MATERIALIZED VIEW v AS " + sums, 100 * ms},
		"an outer join":           {"lateness = '1m'", joined, 100 * ms},
		"rows without a match":    {"lateness = '1m'", joined + "WHERE p.id IS NULL", time.Second},
		"some of those":           {"lateness = '1m'", joined + "WHERE p.id IS NULL AND coalesce(p.n, o.n) > 0", time.Second},
		"also some matches":       {"lateness = '1m'", joined + "WHERE p.id IS NULL OR o.n > 0", 100 * ms},
		"a match may have a null": {"lateness = '1m'", joined + "WHERE p.n IS NULL", 100 * ms},
		"a short idle timeout":    {"lateness = '1m', idle = '200ms'", closed, 50 * ms},
		"an interval paces rests": {"lateness = '1m'", copied + "SET batch.interval = '1m';", time.Second},
	} {
		p, err := Parse("p.sql", []byte(fmt.Sprintf(table, c.options)+c.statements), pipeline.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		pl, err := p.Compile()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := pl.Period(); got != c.want {
			t.Errorf("%s: the period is %s, want %s", name, got, c.want)
		}
	}
}
