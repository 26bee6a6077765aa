package sqldiff

import "testing"

func TestRangesCostWhatChanged(t *testing.T) {
	t.Parallel()
	for _, query := range []string{
		"SELECT id FROM t x WHERE a > coalesce((SELECT avg(a) FROM t WHERE c = x.c), 0)",
		"SELECT id FROM t x WHERE a > (SELECT count(*) FROM t WHERE c = x.c)",
		"SELECT id FROM t LEFT JOIN (SELECT c, min(b) AS low FROM t GROUP BY 1) g USING (c) WHERE low IS NULL OR a > low",
		"SELECT x.id, y.note FROM t x JOIN t y ON NOT (x.b <= y.a OR x.a >= y.b)",
		"SELECT x.id, y.note FROM t x JOIN t y ON greatest(x.a, y.a) < least(x.b, y.b)",
		"SELECT x.id, y.note FROM t x LEFT JOIN t y ON x.a BETWEEN y.a AND coalesce(y.b, x.a)",
		"SELECT x.id, y.note FROM t x JOIN t y ON (x.a, x.id) > (y.a, y.id) AND x.a < y.b",
	} {
		checkLinearWork(t, query)
	}
}
