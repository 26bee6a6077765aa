//go:build realiceberg

package lake_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const readsOrders = `
CREATE TABLE orders (id bigint, amount bigint) WITH (connector = 'iceberg', catalog = 'lake', table = 'shop.orders');
CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n, sum(amount) AS amount FROM orders;
`

// withOrders runs Python with the table shop.orders as t, which it creates first if necessary. add appends rows with the
// given amounts in one snapshot.
func (l lake) withOrders(code string) {
	l.T.Helper()
	if err := os.MkdirAll(l.catalog, 0o700); err != nil {
		l.T.Fatal(err)
	}
	l.python(`
import pyarrow as pa
catalog.create_namespace_if_not_exists("shop")
t = catalog.create_table_if_not_exists("shop.orders", pa.schema([("id", pa.int64()), ("amount", pa.int32())]))
def add(*amounts):
    rows = [{f.name: n for f in t.schema().fields} for n in amounts]
    t.append(pa.Table.from_pylist(rows, schema=t.schema().as_arrow()))
def expire():
    t.maintenance.expire_snapshots().by_ids([s.snapshot_id for s in t.snapshots() if s != t.current_snapshot()]).commit()
` + code)
}

func (l lake) verifies() {
	l.T.Helper()
	if code, out := l.Verify(); code != 0 {
		l.T.Error(out)
	}
}

func TestASourceFollowsAppendsAndColumnIDs(t *testing.T) {
	t.Parallel()
	l := embedded(e2e.SQLJob(t, "SET batch.max_records = 2; SET migration.auto = true;"+readsOrders))
	l.withOrders("")
	l.Run(0)
	l.withOrders("add(1, 2, 4); add(8)")
	l.Run(0)
	l.Holds("total", "4,15")

	l.withOrders(`
from pyiceberg.types import LongType
add(16)
with t.update_schema() as change:
    change.rename_column("amount", "cents")
with t.update_schema() as change:
    change.update_column("cents", LongType())
    change.add_column("tip", LongType())
add(2**40)`)
	l.Run(0)
	l.Holds("total", fmt.Sprint("6,", 1<<40+31))

	l.Replace("amount bigint", "amount bigint, tip bigint")
	l.Add("CREATE MATERIALIZED VIEW tips AS SELECT count(tip) AS n, count(*) AS orders FROM orders;")
	l.Run(0)
	l.Holds("tips", "1,6")
	l.verifies()

	l.withOrders(`
with t.update_schema() as change:
    change.delete_column("cents")
add(1)`)
	l.HaltsWith(batch.CodeConfiguration).Says("has lost the column amount")
}

func TestColumnsKeepTheirNamesWhenOldSchemasAreRemoved(t *testing.T) {
	t.Parallel()
	l := embedded(e2e.SQLJob(t, readsOrders))
	l.withOrders("add(1)")
	l.Run(0)
	l.withOrders(`
from pyiceberg.table.update import RemoveSchemasUpdate
for old, new in ("amount", "spare"), ("id", "amount"), ("spare", "id"):
    with t.update_schema() as change:
        change.rename_column(old, new)
t.append(pa.Table.from_pylist([{"amount": 1000, "id": 2}], schema=t.schema().as_arrow()))
expire()
catalog.commit_table(t, (), (RemoveSchemasUpdate(schema_ids=[0, 1, 2]),))`)
	l.Run(0)
	l.Holds("total", "2,3")
}

func TestASourceInYAMLStopsWhenAUsedColumnIsDropped(t *testing.T) {
	t.Parallel()
	l := embedded(e2e.NewJob(t, nil, `pipeline: shop
sources:
  orders: {iceberg: {catalog: lake, table: shop.orders}}
streams:
  tips:
    from: orders
    steps:
      - group_by: [id]
      - aggregate: {n: sum(tip)}
`))
	l.withOrders(`
from pyiceberg.types import LongType
with t.update_schema() as change:
    change.add_column("tip", LongType())
add(1)`)
	l.Run(0)
	l.Holds("tips", "1,1")
	l.withOrders(`
with t.update_schema() as change:
    change.delete_column("tip")
add(2)`) // the table returns to its first schema, whose ID is lower
	l.HaltsWith(batch.CodeConfiguration).Says("has lost the column tip")
}

// The files of a table that was migrated from Hive lack the columns by which it is partitioned.
func TestPartitionValuesComeFromTheManifest(t *testing.T) {
	t.Parallel()
	l := embedded(e2e.SQLJob(t, `
CREATE TABLE hive (amount bigint, day date, shop text, floor int) WITH (connector = 'iceberg', catalog = 'lake', table = 'shop.hive');
CREATE MATERIALIZED VIEW total AS SELECT day, shop, floor, sum(amount) AS amount FROM hive GROUP BY day, shop, floor;`))
	l.withOrders(`
import os, pyarrow.parquet as pq
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.typedef import Record
t = catalog.create_table("shop.hive", pa.schema([("amount", pa.int64()), ("day", pa.date32()), ("shop", pa.string()), ("floor", pa.int32())]))
with t.update_spec() as spec:
    spec.add_identity("day").add_identity("shop").add_identity("floor")
with t.transaction() as change, change.update_snapshot().fast_append() as snapshot:
    for amount, partition in (1, Record(1, "a", 3)), (2, Record(1, "a", 3)), (4, Record(2, None, 5)):
        path = t.location().removeprefix("file://") + f"/{amount}.parquet"
        column = pa.field("amount", pa.int64(), metadata={"PARQUET:field_id": "1"})
        pq.write_table(pa.table([[amount]], schema=pa.schema([column])), path)
        file = DataFile.from_args(content=DataFileContent.DATA, file_path="file://" + path, file_format=FileFormat.PARQUET,
                                  partition=partition, record_count=1, file_size_in_bytes=os.path.getsize(path))
        file.spec_id = t.spec().spec_id
        snapshot.append_data_file(file)`)
	l.Run(0)
	l.Holds("total", "1970-01-02,a,3,3", "1970-01-03,,5,4")
}

func TestASourceStopsAtAChangedHistory(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		python, says, remedy, total string
		code                        batch.Code
	}{
		"a delete":    {`add(4); t.delete("id = 1"); add(8)`, "changes or deletes rows", "ignore_changes = 'true'", "4,15", batch.CodeFileChanged},
		"an expiry":   {`add(4); add(8); add(16); expire()`, "to an expiry", "follow = 'false'", "2,3", batch.CodeOutOfRange},
		"a new table": {`catalog.drop_table("shop.orders")`, "created again", "follow = 'false'", "2,3", batch.CodeTopicChanged},
		"a replacement": {
			`t.manage_snapshots().remove_branch("main").commit(); add(4); expire()`,
			"or replaced", "follow = 'false'", "2,3", batch.CodeTopicChanged,
		},
		"a rollback": {
			`t.manage_snapshots().rollback_to_snapshot(t.snapshots()[0].snapshot_id).commit(); add(4)`,
			"rolled back", "follow = 'false'", "2,3", batch.CodeTopicChanged,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := embedded(e2e.SQLJob(t, readsOrders))
			l.withOrders("add(1); add(2)")
			l.Run(0)
			l.withOrders(c.python)
			l.withOrders("")
			l.HaltsWith(c.code).Says(c.says, c.remedy)
			l.Replace("'shop.orders'", "'shop.orders', "+c.remedy)
			l.Run(0)
			l.Holds("total", c.total)
		})
	}
}

func TestSnapshotsThatWereReadMayExpire(t *testing.T) {
	t.Parallel()
	l := embedded(e2e.SQLJob(t, readsOrders))
	l.withOrders("add(1); add(2)")
	l.Run(0)
	l.withOrders("add(4); expire()")
	l.Run(0)
	l.Holds("total", "3,7")
	if code, out := l.Verify(); code == 0 || !strings.Contains(out, "has expired") {
		t.Errorf("a replay without the first snapshot: exit %d\n%s", code, out)
	}
}

// One pipeline writes and compacts tables, and another reads them. PyIceberg says what they hold.
func TestASourceAppliesDeletesAndPassesOverCompactions(t *testing.T) {
	t.Parallel()
	const all = "SELECT id, amount FROM orders WHERE amount > 0"
	writer := shop(t, into("deleted", "", all), into("vectors", ", format_version = 3", all),
		into("pages", ", commit_every = '0s'", "SELECT page FROM clicks"))
	var orders []string
	for id := 3; id < 40; id++ {
		orders = append(orders, fmt.Sprintf(`{"id":%d,"amount":%d}`, id, id))
	}
	writer.Put("orders2.jsonl", e2e.Lines(orders...))
	writer.Run(0)
	writer.Put("orders3.jsonl", e2e.Lines(`{"id":1,"amount":0}`, `{"id":7,"amount":700}`))
	writer.Run(0)

	from := func(name, columns, options string) string {
		return "CREATE TABLE " + name + " (" + columns + ") WITH (connector = 'iceberg', catalog = '" + writer.catalog +
			"', table = 'shop." + name + "'" + options + ");\n"
	}
	reader := e2e.SQLJob(t, from("pages", "page text", "")+
		from("deleted", "id int PRIMARY KEY, amount int", ", follow = false")+from("vectors", "id int, amount int", ", follow = false")+`
CREATE MATERIALIZED VIEW a AS SELECT count(*) AS n, sum(amount) AS amount FROM deleted;
CREATE MATERIALIZED VIEW b AS SELECT count(*) AS n, sum(amount) AS amount FROM vectors;
CREATE MATERIALIZED VIEW c AS SELECT count(*) AS n FROM pages;`)
	reader.Run(0)
	for view, table := range map[string]string{"a": "shop.deleted", "b": "shop.vectors"} {
		reader.Holds(view, writer.python(`t = catalog.load_table("`+table+`")
assert len(t.inspect.delete_files()) > 0
amounts = t.scan().to_arrow()["amount"].to_pylist()
print(len(amounts), sum(amounts), sep=",")`))
	}

	writer.Replace("CREATE TABLE orders", "SET batch.max_records = 1; CREATE TABLE orders")
	writer.Put("clicks.jsonl", e2e.Lines(e2e.Times(25, `{"page":"x"}`)...))
	writer.Run(0)
	writer.Tells(writer.python(`print([s.summary.operation.value for s in catalog.load_table("shop.pages").snapshots()])`), "replace")
	reader.Run(0)
	reader.Holds("c", "25")
}

func TestInitDeclaresATableWhoseValuesArriveUnchanged(t *testing.T) {
	t.Parallel()
	l := embedded(e2e.SQLJob(t, ""))
	l.withOrders(`
import datetime, decimal, uuid
from pyiceberg.schema import Schema
from pyiceberg.types import *
columns = [
    ("flag", BooleanType(), True), ("small", IntegerType(), -2**31), ("big", LongType(), 2**63 - 1),
    ("single", FloatType(), 0.5), ("real_number", DoubleType(), 0.1),
    ("price", DecimalType(5, 2), decimal.Decimal("-1.50")),
    ("wide", DecimalType(38, 10), decimal.Decimal("-1234567890123456789012345678.0123456789")),
    ("born", DateType(), datetime.date(1969, 12, 31)), ("clock", TimeType(), datetime.time(23, 59, 59, 999999)),
    ("wall", TimestampType(), datetime.datetime(2026, 1, 31, 1, 2, 3, 4)),
    ("instant", TimestamptzType(), datetime.datetime(2026, 1, 31, 1, 2, 3, 4, datetime.UTC)),
    ("name", StringType(), "é"), ("blob", BinaryType(), b"\x00\xff"), ("code", FixedType(2), b"ab"),
    ("token", UUIDType(), uuid.UUID(int=1).bytes),
    ("numbers", ListType(100, IntegerType(), False), [1, None]),
    ("address", StructType(NestedField(101, "city", StringType())), {"city": "Oslo"}),
    ("counts", MapType(102, StringType(), 103, LongType(), False), {"a": 1}),
]
t = catalog.create_table("shop.typed", Schema(*[NestedField(i + 1, c[0], c[1]) for i, c in enumerate(columns)]))
t.append(pa.Table.from_pylist([{c[0]: c[2] for c in columns}, {}], schema=t.schema().as_arrow()))`)
	l.Removes(l.File)
	var out e2e.LockedBuffer
	if daemon.Execute(t.Context(), []string{"init", "--catalog", l.catalog, "shop.typed", "-o", l.File}, &out, &out) != 0 {
		t.Fatal(out.String())
	}
	declared, err := os.ReadFile(l.File)
	if err != nil {
		t.Fatal(err)
	}
	// The same declaration must give the same rows as with the table's Parquet file.
	table, _, _ := strings.Cut(string(declared[strings.Index(string(declared), "CREATE TABLE"):]), ") WITH")
	plain := strings.Replace(table, "typed", "plain", 1) + ") WITH (connector = 'file', format = 'parquet', ignore_table_log = true, paths = '" +
		filepath.Join(l.catalog, "*", "typed", "data", "*.parquet") + "');"
	l.Add(plain)
	l.Add("CREATE MATERIALIZED VIEW of_table AS SELECT * FROM typed; CREATE MATERIALIZED VIEW of_file AS SELECT * FROM plain;")
	l.Run(0)
	got := slices.Sorted(slices.Values(l.Rows("of_table")))
	if want := slices.Sorted(slices.Values(l.Rows("of_file"))); len(got) != 2 || !slices.Equal(got, want) {
		t.Errorf("the table has\n%q\nand its file\n%q", got, want)
	}
	l.Tells(strings.Join(got, ""), "-1234567890123456789012345678.0123456789", "1969-12-31", "Oslo", "00000000-0000-0000-0000-000000000001")
}

func TestASourceNamesWhatIsWrong(t *testing.T) {
	t.Parallel()
	l := embedded(e2e.SQLJob(t, strings.Replace(readsOrders, "amount", "amout", 3)))
	l.withOrders("add(1)")
	l.HaltsWith(batch.CodeConfiguration).Says("has no column amout", "did you mean amount?")
	l.Put("shop.sql", readsOrders+into("orders2", "", "SELECT * FROM orders"))
	l.Replace("'shop.orders2'", "'shop.orders'")
	l.Tells(l.ExitsWith(2, "validate"), "read again without end")
}

// recipe returns the SQL of the manual that reads history from a lake, and then a topic.
func recipe(t *testing.T) string {
	page, err := os.ReadFile("../../../../docs/guide/history.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## From history to Kafka")
	_, block, _ := strings.Cut(section, "```sql\n")
	text, _, _ := strings.Cut(block, "```")
	return text
}

func TestHistoryHandsOverToKafka(t *testing.T) {
	t.Parallel()
	const salesPerDay, lakeDays, firstTopicDay, days = 4, 367, 360, 375 // the cut-off is at day 365
	b := e2e.FakeBrokers(t)
	b.Topic("sales", 1)
	first := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var want []string
	for day := range days {
		for i := 0; i < salesPerDay && day >= firstTopicDay; i++ {
			at := first.AddDate(0, 0, day).Add(time.Duration(6*i) * time.Hour)
			value := fmt.Appendf(nil, `{"amount":%d,"at":%q}`, day, at.Format(time.RFC3339))
			b.Send(&kgo.Record{Topic: "sales", Timestamp: at, Value: value})
		}
		want = append(want, fmt.Sprint(salesPerDay*day))
	}
	text := strings.NewReplacer("https://catalog.example", "lake", "${KAFKA_BROKERS}", strings.Join(b.Addrs, ",")).Replace(recipe(t))
	l := embedded(e2e.SQLJob(t, "SET batch.max_records = 25;"+text))
	l.withOrders(fmt.Sprintf(`
import datetime, random
t = catalog.create_table("shop.sales", pa.schema([("amount", pa.int64()), ("at", pa.timestamp("us", "UTC"))]))
first = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)
rows = [{"amount": d, "at": first + datetime.timedelta(days=d, hours=6 * i)} for d in range(%d) for i in range(%d)]
random.Random(1).shuffle(rows)
for part in range(3):
    t.append(pa.Table.from_pylist(rows[part::3], schema=t.schema().as_arrow()))`, lakeDays, salesPerDay))

	for _, txid := range []batch.Txid{5, 55, 58, 59, 60} { // the lake takes 59 batches
		p := l.Holding()
		l.Await("progress", func(st *server.Status) bool { return st.Committed >= txid })
		p.Kill()
	}
	l.Holding()
	// The topic's watermark is in the last day. The finished lake must not hold it back, although it is not idle yet.
	l.Eventually(func() bool { return len(l.Rows("daily")) >= days-1 })
	var got []string
	for _, row := range l.Rows("daily") {
		got = append(got, row[strings.LastIndexByte(row, ',')+1:])
	}
	if !slices.Equal(got, want[:days-1]) {
		t.Errorf("the days have\n%v\nwant\n%v", got, want[:days-1])
	}
	l.Tells(l.Succeeds("query", "--sql", "SELECT count(*) AS late FROM _rejected", "--format", "csv"), "late\n0")
}
