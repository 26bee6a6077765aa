//go:build realsql

package delivery_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestTimesAreConvertedAsByInsertSelect(t *testing.T) {
	t.Parallel()
	const query = `SELECT id, at AS day, at AS wall, at AS clock, at AS zoned, at AS same, ARRAY[at, NULL] AS days,
		(at AT TIME ZONE 'UTC')::date AS of_day, at AT TIME ZONE 'UTC' AS of_wall FROM sales`
	for _, zone := range []string{"Europe/Berlin", "America/St_Johns", "UTC"} {
		t.Run(zone, func(t *testing.T) {
			t.Parallel()
			db := newRefusingDB(t, `CREATE TABLE got (id int PRIMARY KEY, day date, wall timestamp(3), clock time, zoned timetz,
				same timestamptz, days date[], of_day timestamptz, of_wall timestamptz); CREATE TABLE want (LIKE got)`)
			db.exec("DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET timezone = %L', current_database(), 'Asia/Tokyo'); END $$")
			j := e2e.SalesJob(t, db.setting(), sinkInto("got", "got", query))
			j.Replace("CREATE TABLE sales", "SET timezone = '"+zone+"'; CREATE TABLE sales")
			j.Sells("1", "1,a,a,1,2026-03-01T23:30:00.123456Z", "2,a,a,1,2026-03-29T02:30:00Z", "3,a,a,1,2026-10-25T00:30:00Z",
				"4,a,a,1,2026-10-25T01:30:00Z", "5,a,a,1,2026-10-25T02:30:00Z", "6,a,a,1,1850-01-01T00:00:00Z",
				"7,a,a,1,9999-12-31T23:59:59Z", "8,a,a,1,0001-01-01T00:00:00Z")
			j.Run(0)
			db.exec("SET timezone = '" + zone + "'; WITH sales AS (SELECT id, same AS at FROM got) INSERT INTO want " + query)
			db.expect("SELECT count(*)::text FROM got", "8")
			db.expect("SELECT got::text || want::text FROM got JOIN want USING (id) WHERE got::text <> want::text")
		})
	}
}

func TestTheDaysOfATableAreCorrected(t *testing.T) {
	t.Parallel()
	const days = "SELECT daily::text FROM daily ORDER BY 1"
	db := newRefusingDB(t, "CREATE TABLE daily (day date PRIMARY KEY, units bigint); CREATE TABLE log (day date)")
	j := e2e.SalesJob(t, db.setting(),
		"CREATE TABLE events (at timestamptz) WITH (connector = 'file', paths = 'sales*.csv', format = 'csv');",
		sinkInto("daily", "daily", "SELECT date_trunc('day', at) AS day, sum(units) AS units FROM sales GROUP BY 1"),
		sinkInto("log", "log", "SELECT at AS day FROM events WHERE at > '2026-03-04'"))
	j.Replace("CREATE TABLE sales", "SET timezone = 'Europe/Berlin'; CREATE TABLE sales")
	j.Run(0)
	db.expect(days, "(2026-03-02,7)", "(2026-03-03,4)")

	j.PredateSinkCorrections()
	db.exec("TRUNCATE daily, tridentd_keys; INSERT INTO daily VALUES ('2026-03-01', 7), ('2026-03-02', 4)")
	j.Sells("2", "4,north,tea,1,2026-03-09T23:30:00Z")
	j.Tells(j.Run(4), "AT TIME ZONE 'UTC'", "--rebuild daily --rebuild log")
	db.expect(days, "(2026-03-01,7)", "(2026-03-02,4)")

	j.Succeeds("migrate", "--rebuild", "daily", "--rebuild", "log")
	j.Sells("3", "5,north,tea,1,2026-03-09T23:30:00Z")
	j.Run(0)
	db.expect(days, "(2026-03-02,7)", "(2026-03-03,4)", "(2026-03-10,2)")
	db.expect("SELECT day::text FROM log ORDER BY 1", "2026-03-10", "2026-03-10")

	j.Replace("Europe/Berlin", "America/New_York")
	j.Succeeds("migrate", "--accept", "--rebuild", "all")
	j.Run(0)
	db.expect(days, "(2026-03-02,7)", "(2026-03-03,4)", "(2026-03-09,2)")
}

func TestAnOlderSinkKeepsItsDaysIfItsQueryConvertsThem(t *testing.T) {
	t.Parallel()
	const day = "date_trunc('day', at)"
	db := newRefusingDB(t, "CREATE TABLE daily (day date PRIMARY KEY, units bigint)")
	j := e2e.SalesJob(t, db.setting(), sinkInto("daily", "daily", "SELECT "+day+" AS day, sum(units) AS units FROM sales GROUP BY 1"))
	j.Replace("CREATE TABLE sales", "SET timezone = 'Europe/Berlin'; CREATE TABLE sales")
	j.Run(0)
	j.PredateSinkCorrections()
	db.exec("TRUNCATE daily, tridentd_keys; INSERT INTO daily VALUES ('2026-03-01', 7), ('2026-03-02', 4)")
	j.Run(4)

	j.Replace(day, "("+day+" AT TIME ZONE 'UTC')::date")
	j.Succeeds("migrate", "--accept", "--rebuild", "daily")
	j.Sells("2", "4,north,tea,1,2026-03-09T23:30:00Z")
	j.Run(0)
	db.expect("SELECT daily::text FROM daily ORDER BY 1", "(2026-03-01,7)", "(2026-03-02,4)", "(2026-03-09,1)")
}

func TestAnOlderSinkWhoseTableHasItsTypesStartsAsBefore(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE daily (day date PRIMARY KEY, last timestamptz)")
	j := e2e.SalesJob(t, db.setting(), sinkInto("daily", "daily", "SELECT at::date AS day, max(at) AS last FROM sales GROUP BY 1"))
	j.Replace("CREATE TABLE sales", "SET timezone = 'Europe/Berlin'; CREATE TABLE sales")
	j.Run(0)
	j.PredateSinkCorrections()
	j.Sells("2", "4,north,tea,1,2026-03-09T23:30:00Z")
	j.Lacks(j.Run(0), "upgrade")
	db.expect("SELECT day::text FROM daily ORDER BY 1", "2026-03-02", "2026-03-03", "2026-03-10")
}

func TestSlotsFollowAChangeOfTheZone(t *testing.T) {
	t.Parallel()
	const hours = "SELECT extract(hour FROM at) || ':' || n FROM hours ORDER BY at"
	db := newRefusingDB(t, "CREATE TABLE hours (at timestamp PRIMARY KEY, n bigint)")
	j, b := e2e.KafkaShop(t)
	j.Replace("CREATE TABLE orders", "SET timezone = 'Europe/Berlin'; SET cluster.slots = 3; CREATE TABLE orders")
	j.Add(db.setting() + `CREATE TABLE hours WITH (connector = 'postgres', table = 'hours', key = 'at', delivered_by = 'slots') AS
		SELECT to_timestamp(id * 3600) AS at, sum(amount) AS n FROM orders GROUP BY 1;`)
	j.Run(0)
	db.expect(hours, "2:4", "3:6")
	j.Replace("Europe/Berlin", "Europe/Athens")
	j.Run(0)
	b.Produce("t", `{"id":3,"shop":"a","amount":8}`)
	j.Run(0)
	db.expect(hours, "3:4", "4:6", "5:8")
}

func TestAnEditIsRefusedIfItsKeyCannotBeAdded(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "SELECT")
	j := e2e.SalesJob(t, db.setting(), `CREATE TABLE totals WITH (connector = 'postgres', table = 't', create_table = true) AS
		SELECT DISTINCT shop FROM sales;`)
	j.Run(0)
	j.Replace("DISTINCT shop", "DISTINCT shop, item")
	migrate := []string{"migrate", "--accept", "--rebuild", "totals"}
	j.Tells(j.ExitsWith(2, migrate...), "do not allow the key shop, item")
	db.exec("TRUNCATE t")
	j.Tells(j.ExitsWith(2, migrate...), "t_pkey")
	db.exec("ALTER TABLE t DROP CONSTRAINT t_pkey")
	j.Succeeds(migrate...)
	j.Run(0)
	db.expect("SELECT t::text FROM t ORDER BY 1", "(north,jam)", "(north,tea)", "(south,tea)")
}

// In Tokyo, the sale of March 2 at 15:00 UTC belongs to the next day. The other one keeps its day.
func TestANewZoneKeepsTheRowsOfUnchangedKeys(t *testing.T) {
	t.Parallel()
	for name, other := range map[string]string{
		"alone":        "",
		"with a child": sinkInto("orders", "orders", "SELECT id, at AS day FROM sales"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newRefusingDB(t, `CREATE TABLE daily (day date PRIMARY KEY, n bigint, note text);
				CREATE TABLE notes (day date REFERENCES daily ON DELETE CASCADE);
				CREATE TABLE orders (id int PRIMARY KEY, day date REFERENCES daily ON DELETE CASCADE, note text)`)
			j := e2e.SalesJob(t, db.setting(), other, sinkInto("daily", "daily", "SELECT at AS day, count(*) AS n FROM sales GROUP BY 1"))
			j.Replace("CREATE TABLE sales", "SET timezone = 'Europe/Berlin'; CREATE TABLE sales")
			j.Sells("1", "1,a,a,1,2026-03-02T15:00:00Z", "2,a,a,1,2026-03-05T03:00:00Z")
			j.Run(0)
			db.exec("UPDATE daily SET note = 'kept'; UPDATE orders SET note = 'kept'; INSERT INTO notes SELECT day FROM daily")
			j.Replace("Europe/Berlin", "Asia/Tokyo")
			j.Succeeds("migrate", "--accept", "--rebuild", "all")
			j.Lacks(j.Run(0), "unusual form")
			db.expect("SELECT daily::text FROM daily ORDER BY 1", "(2026-03-03,1,)", "(2026-03-05,1,kept)")
			db.expect("SELECT day::text FROM notes", "2026-03-05")
			if other != "" {
				db.expect("SELECT orders::text FROM orders ORDER BY 1", "(1,2026-03-03,kept)", "(2,2026-03-05,kept)")
			}
		})
	}
}
