//go:build realsql

package daemon_test

import "testing"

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
			j := salesJob(t, db.setting(), sinkInto("got", "got", query))
			j.replace("CREATE TABLE sales", "SET timezone = '"+zone+"'; CREATE TABLE sales")
			j.sells("1", "1,a,a,1,2026-03-01T23:30:00.123456Z", "2,a,a,1,2026-03-29T02:30:00Z", "3,a,a,1,2026-10-25T00:30:00Z",
				"4,a,a,1,2026-10-25T01:30:00Z", "5,a,a,1,2026-10-25T02:30:00Z", "6,a,a,1,1850-01-01T00:00:00Z",
				"7,a,a,1,9999-12-31T23:59:59Z", "8,a,a,1,0001-01-01T00:00:00Z")
			j.run(0)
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
	j := salesJob(t, db.setting(),
		"CREATE TABLE events (at timestamptz) WITH (connector = 'file', paths = 'sales*.csv', format = 'csv');",
		sinkInto("daily", "daily", "SELECT date_trunc('day', at) AS day, sum(units) AS units FROM sales GROUP BY 1"),
		sinkInto("log", "log", "SELECT at AS day FROM events WHERE at > '2026-03-04'"))
	j.replace("CREATE TABLE sales", "SET timezone = 'Europe/Berlin'; CREATE TABLE sales")
	j.run(0)
	db.expect(days, "(2026-03-02,7)", "(2026-03-03,4)")

	j.predateSinkCorrections()
	db.exec("TRUNCATE daily, tridentd_keys; INSERT INTO daily VALUES ('2026-03-01', 7), ('2026-03-02', 4)")
	j.sells("2", "4,north,tea,1,2026-03-09T23:30:00Z")
	j.tells(j.run(0), oldWay, "sink-zone", ".sql --rebuild daily --data", ".sql --accept --rebuild log --data")
	db.expect(days, "(2026-03-01,7)", "(2026-03-02,4)", "(2026-03-09,1)")

	j.succeeds("migrate", "--rebuild", "daily")
	j.succeeds("migrate", "--accept", "--rebuild", "log")
	j.sells("3", "5,north,tea,1,2026-03-09T23:30:00Z")
	j.lacks(j.run(0), oldWay)
	db.expect(days, "(2026-03-02,7)", "(2026-03-03,4)", "(2026-03-10,2)")
	db.expect("SELECT day::text FROM log ORDER BY 1", "2026-03-09", "2026-03-10")

	j.replace("Europe/Berlin", "America/New_York")
	j.succeeds("migrate", "--accept", "--rebuild", "all")
	j.run(0)
	db.expect(days, "(2026-03-02,7)", "(2026-03-03,4)", "(2026-03-09,2)")
}

func TestSlotsFollowAChangeOfTheZone(t *testing.T) {
	t.Parallel()
	const hours = "SELECT extract(hour FROM at) || ':' || n FROM hours ORDER BY at"
	db := newRefusingDB(t, "CREATE TABLE hours (at timestamp PRIMARY KEY, n bigint)")
	j, b := kafkaShop(t)
	j.replace("CREATE TABLE orders", "SET timezone = 'Europe/Berlin'; SET cluster.slots = 3; CREATE TABLE orders")
	j.add(db.setting() + `CREATE TABLE hours WITH (connector = 'postgres', table = 'hours', key = 'at', delivered_by = 'slots') AS
		SELECT to_timestamp(id * 3600) AS at, sum(amount) AS n FROM orders GROUP BY 1;`)
	j.run(0)
	db.expect(hours, "2:4", "3:6")
	j.replace("Europe/Berlin", "Europe/Athens")
	j.run(0)
	b.produce("t", `{"id":3,"shop":"a","amount":8}`)
	j.run(0)
	db.expect(hours, "3:4", "4:6", "5:8")
}

func TestAnEditIsRefusedIfItsKeyCannotBeAdded(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "SELECT")
	j := salesJob(t, db.setting(), `CREATE TABLE totals WITH (connector = 'postgres', table = 't', create_table = true) AS
		SELECT DISTINCT shop FROM sales;`)
	j.run(0)
	j.replace("DISTINCT shop", "DISTINCT shop, item")
	migrate := []string{"migrate", "--accept", "--rebuild", "totals"}
	j.tells(j.exitsWith(2, migrate...), "do not allow the key shop, item")
	db.exec("TRUNCATE t")
	j.tells(j.exitsWith(2, migrate...), "t_pkey")
	db.exec("ALTER TABLE t DROP CONSTRAINT t_pkey")
	j.succeeds(migrate...)
	j.run(0)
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
			j := salesJob(t, db.setting(), other, sinkInto("daily", "daily", "SELECT at AS day, count(*) AS n FROM sales GROUP BY 1"))
			j.replace("CREATE TABLE sales", "SET timezone = 'Europe/Berlin'; CREATE TABLE sales")
			j.sells("1", "1,a,a,1,2026-03-02T15:00:00Z", "2,a,a,1,2026-03-05T03:00:00Z")
			j.run(0)
			db.exec("UPDATE daily SET note = 'kept'; UPDATE orders SET note = 'kept'; INSERT INTO notes SELECT day FROM daily")
			j.replace("Europe/Berlin", "Asia/Tokyo")
			j.succeeds("migrate", "--accept", "--rebuild", "all")
			j.lacks(j.run(0), "unusual form")
			db.expect("SELECT daily::text FROM daily ORDER BY 1", "(2026-03-03,1,)", "(2026-03-05,1,kept)")
			db.expect("SELECT day::text FROM notes", "2026-03-05")
			if other != "" {
				db.expect("SELECT orders::text FROM orders ORDER BY 1", "(1,2026-03-03,kept)", "(2,2026-03-05,kept)")
			}
		})
	}
}
