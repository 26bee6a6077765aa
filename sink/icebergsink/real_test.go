//go:build realiceberg

package icebergsink

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/icebergtest"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
)

// python runs code in which t is the table in pyiceberg.
func (r *rig) python(code string) string {
	r.Helper()
	return icebergtest.Python(r, r.cfg.Catalog, fmt.Sprintf("t = catalog.load_table(%q)\n%s", r.cfg.Table, code))
}

// judge compares the rows that pyiceberg reads with the model.
func (r *rig) judge() {
	r.Helper()
	got := r.python(`import json
for row in t.scan().to_arrow().to_pylist(): print(json.dumps(row, sort_keys=True, separators=(",", ":")))`)
	r.equal(strings.Fields(got), slices.Collect(maps.Values(r.rows)))
}

func TestWithTheJavaCatalog(t *testing.T) {
	for name, kind := range kinds {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, kind, func(c *Config) {
				c.Catalog = testenv.Iceberg(t)
				c.Table = fmt.Sprintf("sink.t%d", rand.Uint64())
			})
			isRepeated := false
			r.intercept(func(kind string, request func() error) error {
				if kind == "commit" && isRepeated {
					_ = request()
				}
				return request()
			})
			r.start()
			r.set(table.MaxSnapshotAgeMsKey, "1")
			for i := range 10 {
				isRepeated = i%2 == 1
				r.deliver(r.changes(20, 100))
			}
			r.cfg.Columns[0].Type = filesink.TypeInt
			isRepeated = false
			r.start()
			r.deliver(r.changes(20, 100))
			r.judge()
			if r.total("data-files") > 16 || len(r.load().Metadata().Snapshots()) > 8 {
				t.Error("the table is not maintained")
			}
		})
	}
}

var longText = strings.Repeat("é", 16)

// samples has awkward values of each type, as JSON and as pyiceberg prints them if that differs.
var samples = []struct {
	column     filesink.Column
	transforms string
	values     []string
}{
	{filesink.Column{Type: filesink.TypeBool}, "v", []string{"true", "false"}},
	{filesink.Column{Type: filesink.TypeInt32}, "truncate(10, v), bucket(3, v)", []string{"-11", "2147483647", "0"}},
	{filesink.Column{Type: filesink.TypeInt}, "v", []string{"-9223372036854775808", "9223372036854775807", "-1"}},
	{filesink.Column{Type: filesink.TypeFloat}, "", []string{`"NaN" "nan"`, "-1.5", `"+Inf" "inf"`, "-0.0", "0.0"}},
	{filesink.Column{Type: filesink.TypeFloat32}, "", []string{"2.5", `"NaN" "nan"`, `"-Inf" "-inf"`}},
	{filesink.Column{Type: filesink.TypeDecimal, Precision: 9, Scale: 2}, "v", []string{`"-1.28"`, `"1.28"`, `"-1.29"`, `"0.00"`}},
	{filesink.Column{Type: filesink.TypeDecimal, Precision: 18}, "bucket(5, v)", []string{`"-999999999999999999"`, `"128"`, `"0"`}},
	{filesink.Column{Type: filesink.TypeDecimal, Precision: 20, Scale: 1}, "truncate(50, v)", []string{`"-0.1"`, `"9999999999999999999.9"`, `"-12.8"`}},
	{filesink.Column{Type: filesink.TypeDecimal}, "", []string{`"-` + strings.Repeat("9", 38) + `"`, `"1"`, `"-1"`}},
	{filesink.Column{Type: filesink.TypeString}, "truncate(1, v), bucket(3, v)", []string{
		`""`, `"` + longText + `z"`, `"` + longText + `"`, `"` + strings.Repeat("\U0010ffff", 17) + `"`, `"` + strings.Repeat("\ud7ff", 17) + `"`,
	}},
	{filesink.Column{Type: filesink.TypeString}, "v", []string{`""`, `"a/b%\n"`}},
	{filesink.Column{Type: filesink.TypeBytes}, "v", []string{`""`, `"AA==" "00"`, `"` + strings.Repeat("/", 24) + `" "` + strings.Repeat("f", 36) + `"`}},
	{filesink.Column{Type: filesink.TypeDate}, "month(v), v", []string{`"1969-12-31"`, `"0001-01-01"`, `"9999-12-31"`}},
	{filesink.Column{Type: filesink.TypeTimestamp}, "day(v)", []string{
		`"1969-12-31T23:59:59.999999+00:00"`, `"1970-01-01T00:00:00+00:00"`, `"2026-01-01T00:30:00+01:00" "2025-12-31T23:30:00+00:00"`,
	}},
	{filesink.Column{Type: filesink.TypeLocalTimestamp}, "hour(v), v", []string{
		`"1969-12-31T23:00:00Z" "1969-12-31T23:00:00"`, `"9999-12-31T23:59:59Z" "9999-12-31T23:59:59"`,
	}},
	{filesink.Column{Type: filesink.TypeTime}, "v", []string{`"00:00:00"`, `"23:59:59.999999"`}},
	{filesink.Column{Type: filesink.TypeUUID}, "bucket(3, v)", []string{`"f23e4567-e89b-12d3-a456-426614174000"`, `"123e4567-e89b-12d3-a456-426614174000"`}},
	{filesink.Column{Type: filesink.TypeJSON}, "", []string{`{"a":[1]} "{\"a\":[1]}"`}},
	{filesink.Column{Type: filesink.TypeList, Elem: filesink.TypeDecimal, Precision: 4, Scale: 1}, "", []string{`[]`, `["-1.5",null,"2.0"]`, `[null]`}},
}

// checkMetadata recomputes the statistics and the partition of each file from its rows.
const checkMetadata = `
import math, pyarrow.parquet
from pyiceberg.conversions import from_bytes
from pyiceberg.expressions import EqualTo
from pyiceberg.partitioning import _to_partition_representation
field = t.schema().find_field("v")
kind, id = field.field_type, field.field_id
for task in t.scan().plan_files():
    f = task.file
    column = pyarrow.parquet.ParquetFile(t.io.new_input(f.file_path).open()).read()["v"].to_pylist()
    assert f.record_count == len(column)
    if not kind.is_primitive:
        assert list(f.value_counts) == [1], f.value_counts
        continue
    column = [_to_partition_representation(kind, v) for v in column]
    for i, term in enumerate(t.spec().fields):
        assert {term.transform.transform(kind)(v) for v in column} == {f.partition[i]}, (term, column, f.partition)
    plain = [v for v in column if v is not None and v == v]
    assert f.value_counts[id] == len(column) and f.null_value_counts[id] == column.count(None)
    assert (f.nan_value_counts or {}).get(id, 0) == len(column) - len(plain) - column.count(None)
    if not plain or str(kind) == "uuid":
        assert id not in f.lower_bounds and id not in f.upper_bounds
        continue
    low = from_bytes(kind, f.lower_bounds[id])
    if str(kind) in ("string", "binary"):
        assert low == min(plain)[:16], (low, plain)
        high = from_bytes(kind, f.upper_bounds[id]) if id in f.upper_bounds else None
        assert high == max(plain) or len(max(plain)) > 16 and (high is None or len(high) <= 16 and high > max(plain)), (high, plain)
    else:
        order = lambda v: (v, math.copysign(1, v))
        got = [low, from_bytes(kind, f.upper_bounds[id])]
        assert [order(v) for v in got] == [order(min(plain, key=order)), order(max(plain, key=order))], (got, plain)
    if str(kind) != "time":
        for v in pyarrow.parquet.ParquetFile(t.io.new_input(f.file_path).open()).read()["v"].drop_null().unique().to_pylist():
            assert v != v or str(v).endswith("inf") or len(t.scan(row_filter=EqualTo("v", v)).to_arrow()) > 0, v
`

func TestTypesAndStatistics(t *testing.T) {
	for i, sample := range samples {
		for _, partitioning := range slices.Compact([]string{"", sample.transforms}) {
			t.Run(fmt.Sprint(i, " ", sample.column.Type, " ", partitioning), func(t *testing.T) {
				r := newRig(t, func(c *Config) {
					c.Columns = []filesink.Column{{Name: "id", Type: filesink.TypeInt}, sample.column}
					c.Columns[1].Name = "v"
					c.PartitionBy = partitioning
					c.Key = []string{"id"}
				})
				r.start()
				var rows, want []string
				for i, value := range append([]string{"null"}, sample.values...) {
					written, read, differs := strings.Cut(value, " ")
					if !differs {
						read = written
					}
					rows = append(rows, fmt.Sprintf(`{"id":%d,"v":%s}`, 2*i, written), fmt.Sprintf(`{"id":%d,"v":%s}`, 2*i+1, written))
					want = append(want, fmt.Sprintf(`{"id":%d,"v":%s}`, 2*i, read))
				}
				r.deliver(recordsFrom(rows...))
				var deletions []sink.Record
				for i := range want {
					deletions = append(deletions, sink.Record{Key: fmt.Appendf(nil, `{"id":%d}`, 2*i+1)})
				}
				r.deliver(deletions) // so that compaction reads and writes each value
				if r.total("delete-files") != 0 {
					t.Error("the files were not rewritten")
				}
				r.start() // so that the manifests are inherited
				r.equal(icebergtest.Rows(t, r.cfg.Catalog, r.cfg.Table, ""), want)
				r.python(checkMetadata)
			})
		}
	}
}

func TestChangesByPyiceberg(t *testing.T) {
	const rewrite = "t.overwrite(t.scan().to_arrow())"
	const expire = `import datetime
t.maintenance.expire_snapshots().older_than(datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)).commit()`
	eachKind(t, func(r *rig) {
		r.start()
		r.deliver(r.changes(40, 60))
		r.deliver(r.changes(10, 60))
		r.judge()

		must(r, r.sink.Prepare(r.Context(), r.next(r.changes(10, 60))))
		r.python(rewrite) // moves the rows that the prepared commit deletes
		must(r, r.sink.Commit(r.Context()))
		r.judge()

		r.python(rewrite + "\n" + expire)
		for range 3 {
			r.deliver(r.changes(30, 60))
		}
		r.start()
		r.judge()

		must(r, r.sink.Prepare(r.Context(), r.next(r.changes(10, 60))))
		r.python(`import pyarrow
t.append(pyarrow.Table.from_pylist([dict(id=-1, city="Rome", n=0)], t.schema().as_arrow()))`)
		err := r.sink.Commit(r.Context())
		if r.cfg.Key != nil {
			r.refused(err, batch.CodeSinkBehind, "rows, but the sink has left")
			r.startAt(0)
			return
		}
		must(r, err)
		r.rows[-1] = `{"city":"Rome","id":-1,"n":0}`
		r.judge()
	}, "append", "deletes")
}

func TestATableOfPyiceberg(t *testing.T) {
	r := newRig(t, kinds["deletes"], func(c *Config) { c.CreateTable = false })
	icebergtest.Python(t, r.cfg.Catalog, `import pyarrow as a
catalog.create_namespace("shop")
schema = a.schema([("extra", a.struct([("x", a.int64())])), ("n", a.int64()), ("city", a.string()), a.field("id", a.int64(), False)])
t = catalog.create_table("shop.orders", schema)
t.append(a.Table.from_pylist([dict(id=1), dict(id=1), dict(id=2, extra=dict(x=7))], schema))`)
	r.start()
	r.deliver(recordsFrom(`{"id":1,"n":5}`)) // replaces both rows, and leaves a file that cannot be rewritten
	r.deliver(recordsFrom(`{"id":3,"n":6}`))
	r.equal(icebergtest.Rows(t, r.cfg.Catalog, r.cfg.Table, ""), []string{
		`{"extra":null,"n":5,"city":null,"id":1}`,
		`{"extra":{"x":7},"n":null,"city":null,"id":2}`,
		`{"extra":null,"n":6,"city":null,"id":3}`,
	})
}
