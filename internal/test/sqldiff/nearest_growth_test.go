package sqldiff

import "testing"

func TestNearestRowsCostWhatChanged(t *testing.T) {
	t.Parallel()
	for _, query := range []string{
		"SELECT x.id, l.* FROM t x LEFT JOIN LATERAL (SELECT note FROM t WHERE c = x.c AND a <= x.b ORDER BY a DESC LIMIT 1) l ON true",
		"SELECT x.id, l.* FROM t x, LATERAL (SELECT b / x.a FROM t WHERE a > x.a + 1 ORDER BY a, id DESC LIMIT 3) l",
		"SELECT x.id, l.* FROM t x, LATERAL (SELECT b FROM t WHERE a > x.a ORDER BY a FETCH FIRST ROW WITH TIES) l",
		"SELECT x.id, l.* FROM t x, LATERAL (SELECT z.b FROM t y JOIN t z ON z.id = y.b WHERE y.a > x.a ORDER BY y.a LIMIT 1) l",
		"SELECT id, (SELECT b FROM t WHERE (c, id) < (x.c, x.id) ORDER BY c DESC, id DESC LIMIT 1) FROM t x",
		"SELECT id, (SELECT b FROM t WHERE (c, id) > (x.c, x.id) ORDER BY c, id LIMIT 1) FROM t x",
		"SELECT id, (SELECT b FROM t WHERE a <= x.a AND id <> x.id ORDER BY a DESC LIMIT 1) FROM t x",
		"SELECT id, (SELECT b FROM t WHERE a BETWEEN x.a - 1000 AND x.a ORDER BY a DESC LIMIT 1) FROM t x",
		"SELECT id, (SELECT max(a) FROM t WHERE c = x.c AND a < x.a) FROM t x",
		"SELECT id, (SELECT max(a) FROM t WHERE c = x.c AND a > x.a) FROM t x",
		"SELECT id, (SELECT min(a - x.a) FROM t WHERE a > x.a) FROM t x",
		"SELECT id, (SELECT min(a) FROM t WHERE a > x.a + 0.5) FROM t x",
		"SELECT id, (SELECT max(note::char(5)) FROM t WHERE note::char(5) < x.note::char(5)) FROM t x",
		"SELECT id, CASE WHEN c = 0 THEN (SELECT 9 / b FROM t WHERE a < x.a ORDER BY a DESC LIMIT 1) END FROM t x",
		"SELECT x.id, y.b FROM t x JOIN t y ON y.c = x.c AND y.a = (SELECT max(a) FROM t WHERE c = x.c AND a <= x.b)",
		"SELECT x.id, y.b FROM t x LEFT JOIN t y ON y.c = x.c AND y.a = (SELECT max(a) FROM t WHERE c = x.c AND a <= x.b)",
		"SELECT x.id, y.b FROM t x JOIN t y ON y.c = x.c WHERE y.a = (SELECT max(a) FROM t WHERE c = y.c AND a <= x.b)",
		"SELECT x.id, y.b FROM t x LEFT JOIN t y ON y.id = (SELECT id FROM t WHERE c = x.c AND a <= x.b ORDER BY a DESC LIMIT 1)",
		"SELECT x.id, max(y.a), min(z.a) FROM t x LEFT JOIN t y ON y.a < x.a LEFT JOIN t z ON z.a > x.a GROUP BY 1",
		"SELECT x.id, y.c, max(y.a) FROM t y JOIN t x ON y.a < x.a GROUP BY 1, 2",
		"SELECT DISTINCT ON (x.id) x.id, y.b FROM t x LEFT JOIN t y ON y.c = x.c AND y.a < x.a ORDER BY x.id, y.a DESC",
		"SELECT DISTINCT ON (x.id) x.id, z.b FROM t x LEFT JOIN t y ON y.a < x.a LEFT JOIN t z ON z.id = y.b ORDER BY x.id, y.a DESC",
		"SELECT * FROM (SELECT y.b, row_number() OVER (PARTITION BY x.id ORDER BY y.a) n FROM t x JOIN t y ON y.a > x.a) r WHERE n = 1",
		"SELECT id FROM t x WHERE EXISTS (SELECT FROM t WHERE c = x.c AND a > x.a)",
		"SELECT id FROM t x WHERE NOT EXISTS (SELECT FROM t WHERE c = x.c AND a < x.a)",
		"SELECT id FROM t x WHERE NOT EXISTS (SELECT FROM t WHERE c = x.c AND a <= x.a AND id <> x.id)",
		"SELECT id FROM t x WHERE a <= ALL (SELECT a FROM t WHERE c = x.c)",
		"SELECT id, EXISTS (SELECT FROM t WHERE c = x.c AND a < x.a) FROM t x",
		"SELECT x.id FROM t x LEFT JOIN t y ON y.c = x.c AND (y.a < x.a OR y.a = x.a AND y.id < x.id) WHERE y.id IS NULL",
		"SELECT x.id, y.b FROM t x JOIN t y ON y.c = x.c AND y.a <= x.b " +
			"WHERE NOT EXISTS (SELECT FROM t WHERE c = y.c AND a <= x.b AND a > y.a)",
		"SELECT x.id, y.b FROM t x LEFT JOIN t y ON y.c = x.c AND y.a < x.a " +
			"LEFT JOIN t z ON z.c = x.c AND z.a > y.a AND z.a < x.a WHERE z.id IS NULL",
	} {
		checkLinearWork(t, query)
	}
}

// checkLinearWork requires that the load of a view grows with its table, and that an insert does not.
func checkLinearWork(t *testing.T, query string) {
	t.Helper()
	statement := "CREATE MATERIALIZED VIEW v AS " + query
	load, insert := workOfLoadAndInsert(t, statement, 100)
	largerLoad, laterInsert := workOfLoadAndInsert(t, statement, 400)
	if insert == 0 || largerLoad > 6*load || 2*laterInsert > 3*insert {
		t.Errorf("%s\nwith four times the rows, a load grows from %d to %d, and an insert from %d to %d",
			query, load, largerLoad, insert, laterInsert)
	}
}
