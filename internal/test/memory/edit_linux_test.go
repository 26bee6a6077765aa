//go:build !race

package memory

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestAcceptedEditOfManyGroups(t *testing.T) {
	p := newPipeline(t, "")
	p.file = "test.sql"
	write := func(integer, aggregates string) {
		must(0, os.WriteFile(filepath.Join(p.dir, p.file), fmt.Appendf(nil, `
SET memory_limit = '%dMiB';
CREATE TABLE orders (k bigint, x %s) WITH (connector = 'file', paths = '*.jsonl', format = 'json');
CREATE MATERIALIZED VIEW totals AS SELECT k, sum(x) AS total, %s FROM orders GROUP BY k;
CREATE MATERIALIZED VIEW overall AS SELECT count(*) AS n, sum(total) AS total, count(other) AS others FROM totals;
`, p.limit>>20, integer, aggregates), 0o600))
	}
	order := func(i int) string { return fmt.Sprintf(`{"k":%d,"x":3}`, i) }
	n := p.size(10_000_000, 20_000)
	write("int", "min(x) AS other")
	p.add("early.jsonl", n, order)
	p.run()
	must(0, os.Remove(filepath.Join(p.dir, "early.jsonl")))
	p.add("late.jsonl", 10, order)
	write("bigint", "avg(x) AS other")
	p.succeeds("migrate", "--accept")
	p.run()
	p.has("overall", fmt.Sprintf("%d,%d,10", n, 3*(n+10)))
}
