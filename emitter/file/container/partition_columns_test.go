package container

import (
	"bytes"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/hive"
)

func TestRowsTakePartitionColumns(t *testing.T) {
	type row struct {
		ID    int64     `avro:"id"`
		Month time.Time `avro:"month"`
		Hour  int8      `avro:"hour"`
		Shop  *string   `avro:"store"`
		Rate  *big.Rat  `avro:"rate"`
	}
	content := parquetOf(t, orders)
	header, next, err := Open(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatal(err)
	}
	record, err := next()
	if err != nil {
		t.Fatal(err)
	}
	d := Rows[row]().New()
	for path, want := range map[string]string{
		"id=9/month=2026-03-01/hour=08/store=" + hive.Null + "/rate=0.25/part": "{1 2026-03-01 00:00:00 +0000 UTC 8 <nil> 1/4} <nil>",
		"hour=300/part": "directory hour=300",
	} {
		hive.Announce(d, hive.ColumnsOf(path))
		if err := d.Begin(header); err != nil {
			t.Fatal(err)
		}
		var r row
		err := d.Decode(&batch.Record{Value: record}, &r)
		if got := fmt.Sprint(r, err); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
}
