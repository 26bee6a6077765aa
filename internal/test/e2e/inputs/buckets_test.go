package inputs_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/batch"
	_ "github.com/tridentd/tridentd/connect/blob/s3"
	"github.com/tridentd/tridentd/connect/blob/s3test"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

type order struct {
	ID     int64  `parquet:"id"`
	Amount int64  `parquet:"amount"`
	Shop   string `parquet:"shop"`
}

func inParquet(t *testing.T, rows ...order) string {
	var file bytes.Buffer
	if err := parquet.Write(&file, rows); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

// bucketJob returns a job in whose file BUCKET/KEY stands for the URL of a key.
func bucketJob(t *testing.T, s3 *s3test.Server, text string) *e2e.Job {
	parts := strings.Split(text, "'BUCKET/")
	for i, part := range parts[1:] {
		key, rest, _ := strings.Cut(part, "'")
		parts[i+1] = s3.Place(s3test.Bucket, key) + "'" + rest
	}
	return e2e.SQLJob(t, strings.Join(parts, "'"))
}

func TestAnEditReadsAnotherColumnOfParquetObjects(t *testing.T) {
	s3 := s3test.New(t)
	s3.Put("orders/day=1/a.parquet", inParquet(t, order{1, 4, "a"}, order{2, 6, "b"}))
	s3.Put("orders/day=2/a.parquet", inParquet(t, order{3, 1, "a"}))
	j := bucketJob(t, s3, `SET batch.max_records = 1; SET migration.auto = true;
CREATE TABLE orders (id int, day int) WITH (connector = 'file', paths = 'BUCKET/orders', format = 'parquet');
CREATE MATERIALIZED VIEW daily AS SELECT day, count(id) AS n FROM orders GROUP BY day;
`)
	j.Run(0)
	j.Holds("daily", "1,2", "2,1")
	verifies(j)

	j.Replace("day int", "day int, amount int, shop text")
	j.Add("CREATE MATERIALIZED VIEW revenue AS SELECT shop, sum(amount) AS total FROM orders GROUP BY shop;")
	s3.Put("orders/day=0/late.parquet", inParquet(t, order{4, 2, "b"}))
	j.Run(0)
	j.Holds("revenue", "a,5", "b,8")
	j.Holds("daily", "0,1", "1,2", "2,1")
	verifies(j)
}

func TestARenamedParquetObjectDoesNotCountTwice(t *testing.T) {
	s3 := s3test.New(t)
	content := inParquet(t, order{1, 4, "a"})
	s3.Put("orders/a.parquet", content)
	j := bucketJob(t, s3, `
CREATE TABLE orders (id int) WITH (connector = 'file', paths = 'BUCKET/orders/', format = 'parquet');
CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM orders;
`)
	j.Run(0)
	s3.Delete("orders/a.parquet")
	s3.Put("orders/done/b.parquet", content)
	j.HaltsWith(batch.CodeFileChanged).Says("counted twice", "move the object away")
	j.Holds("total", "1")
}

func TestTheRemediesForAReplacedObjectWork(t *testing.T) {
	s3 := s3test.New(t)
	s3.Put("in/a.csv", "n\n1\n2\n")
	j := bucketJob(t, s3, `
CREATE TABLE numbers (n int) WITH (connector = 'file', paths = 'BUCKET/in/*.csv', format = 'csv');
CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM numbers;
`)
	j.Run(0)
	s3.Put("in/a.csv", "n\r\n1\r\n2\r\n")
	j.HaltsWith(batch.CodeFileChanged).Says("has been replaced").Follow("offsets reset " + j.File + " --to 2")
	j.Run(0)
	j.Holds("total", "3")

	s3.Put("in/a.csv", "n\n4\n8\n16\n")
	j.HaltsWith(batch.CodeFileChanged).Follow("offsets reset")
	j.Run(0)
	j.Holds("total", "31")
}

func TestAStaticTableInABucket(t *testing.T) {
	s3 := s3test.New(t)
	s3.Put("shops.csv", "shop,city\na,Oslo\n")
	j := e2e.NewJob(t, nil, `pipeline: shop
sources:
  orders: {file: {paths: [orders.jsonl]}, decode: json}
states:
  shops:
    static: {file: {paths: ["`+s3.Place(s3test.Bucket, "shops.csv")+`"]}, decode: csv, key: shop}
streams:
  located:
    from: orders
    steps:
      - lookup: {state: shops, key: shop, as: s}
      - set: {city: s.city}
      - group_by: [city]
      - aggregate: {n: count()}
`)
	j.Put("orders.jsonl", `{"shop":"a"}`+"\n")
	j.Run(0)
	j.Holds("located", "Oslo,1")
}

func TestAStandbyContinuesInABucket(t *testing.T) {
	s3 := s3test.New(t)
	s3.Put("in/1.jsonl", `{"n":1}`)
	b := e2e.FakeBrokers(t, kfake.GroupMinSessionTimeout(time.Second))
	j := bucketJob(t, s3, "SET connections.kafka.brokers = '"+strings.Join(b.Addrs, ",")+`'; SET ledger.kafka.lease = '3s';
CREATE TABLE numbers (n int) WITH (connector = 'file', paths = 'BUCKET/in/', format = 'json');
CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM numbers;
`)
	leader := start(j, "--standby")
	j.AwaitRole("leader", 1)
	replica := j.Replica()
	start(replica, "--standby").AwaitReady()
	hasNow(replica, "SELECT * FROM total", "1")
	leader.Terminate(0)
	s3.Put("in/2.jsonl", `{"n":2}`)
	replica.AwaitRole("leader", 1)
	hasNow(replica, "SELECT * FROM total", "3")
}
