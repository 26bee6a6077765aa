package updater

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/index"
)

// Each flush covers the whole range of times, so more chunks overlap than the queue merges at once.
func TestQueueMergesManyChunksInBoundedMemory(t *testing.T) {
	type entry struct {
		time  int64
		value []byte
	}
	var (
		x    index.Index
		q    queue
		want []entry
	)
	random := rand.New(rand.NewPCG(1, 1))
	q.open(&x, nil)
	for range 3 * maxMergingBytes / chunkBytes {
		for range 5 {
			e := entry{random.Int64N(2000) - 1000, fmt.Append(nil, len(want))}
			want = append(want, e)
			q.add(AppendRanked(nil, e.time, nil, e.value))
		}
		q.flush()
	}
	slices.SortStableFunc(want, func(a, b entry) int { return cmp.Compare(a.time, b.time) })
	for i, e := range want {
		if i%3000 == 0 {
			q.open(&x, bytes.Clone(q.save()))
		}
		at := q.first()
		if _, value := q.pop(); at != e.time || !bytes.Equal(value, e.value) {
			t.Fatalf("record %d is %s at %d, want %s at %d", i, value, at, e.value, e.time)
		}
		if q.mergingBytes > maxMergingBytes {
			t.Fatalf("%d bytes are in memory", q.mergingBytes)
		}
	}
	if q.first() != never || q.count != 0 || x.Err() != nil {
		t.Errorf("%d records are left, and the error is %v", q.count, x.Err())
	}
}

func TestQueueKeepsNewRecordsInTheValueForOneBatch(t *testing.T) {
	var (
		x index.Index
		q queue
	)
	const records = 500
	q.open(&x, nil)
	for at := range int64(records) {
		q.add(AppendRanked(nil, at, nil, make([]byte, 30)))
	}
	q.flush()
	saved := bytes.Clone(q.save())
	if rows := len(x.Writes()); rows > 0 {
		t.Fatalf("the batch that adds the records writes %d rows", rows)
	}

	q.open(&x, saved)
	q.flush()
	saved = bytes.Clone(q.save())
	if len(saved) > 3*chunkBytes {
		t.Errorf("a batch that adds nothing writes a value of %d bytes", len(saved))
	}
	q.open(&x, saved)
	for want := range int64(records) {
		if got := q.first(); got != want {
			t.Fatalf("the next record is at %d, want %d", got, want)
		}
		q.pop()
	}
}
