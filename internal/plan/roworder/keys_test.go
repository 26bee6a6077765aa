package roworder

import (
	"bytes"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestKeysAndTheirShardsAscend(t *testing.T) {
	p := batch.Partition{Source: "s", Topic: "t"}
	keys := [][]byte{
		AppendNumber(AppendRecord(nil, 0, 0), 1<<40),
		AppendNumber(AppendRecord(nil, 0, 255), 255),
		AppendNumber(AppendRecord(nil, 0, 255), 256),
		AppendRecord(nil, 0, 256),
		AppendRecord(nil, 1, 0),
		AppendRecord(nil, 300, 0),
		AppendTask(nil, 1, 7),
		AppendOperatorOrigin(AppendResult(nil, 1, -1), "op", nil),
		AppendSourceOrigin(AppendResult(nil, 1, 0), p, 9),
		AppendOperatorOrigin(AppendResult(nil, 1, 0), "op", nil),
		AppendTask(nil, 2, 0),
	}
	for i, key := range keys[1:] {
		if before := keys[i]; bytes.Compare(before, key) >= 0 || Shard(before, 4) > Shard(key, 4) {
			t.Errorf("%x does not precede %x", before, key)
		}
	}
}

func TestOriginDoesNotDependOnTheBatch(t *testing.T) {
	p := batch.Partition{Source: "s", Topic: "t\x00", Number: 300}
	want := AppendSourceOrigin(nil, p, 70_000)
	for others := range 2 {
		b := &batch.Batch{Ranges: append(make([]batch.Range, others), batch.Range{Partition: p})}
		if got := AppendOrigin(nil, b, AppendRecord(nil, RangeOf(b, p), 70_000)); !bytes.Equal(got, want) {
			t.Errorf("after %d ranges: %x, want %x", others, got, want)
		}
	}
	if got, offset := RecordOf(want); got != p || offset != 70_000 {
		t.Errorf("the record is %v at %d", got, offset)
	}
}
