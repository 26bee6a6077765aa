package index_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"weak"

	"github.com/tridentd/tridentd/internal/base/index"
)

// An operator resets its scratch index for each key, and a batch can have millions of keys.
func TestResetFreesTheMemoryOfEarlierWrites(t *testing.T) {
	const keys, valueBytes = 100, 16 << 10
	var own, scratch index.Index
	var values []weak.Pointer[byte]
	for range keys {
		scratch.Reset(&own)
		scratch.Part(0).Set([]byte("row"), make([]byte, valueBytes))
		value, _ := scratch.Part(0).Get([]byte("row"))
		values = append(values, weak.Make(&value[0]))
	}
	runtime.GC()
	for key, value := range values[:keys/2] {
		if value.Value() != nil {
			t.Fatalf("the value of key %d is still in memory", key)
		}
	}
	runtime.KeepAlive(&scratch)
}

func TestResetForgetsScatteredWritesThatWereNeverRead(t *testing.T) {
	var own, scratch index.Index
	scratch.Reset(&own)
	for _, row := range rand.New(rand.NewPCG(1, 0)).Perm(5000) {
		scratch.Part(0).Add(fmt.Appendf(nil, "%04d", row), 1)
	}
	scratch.Reset(&own)
	for row := range scratch.Part(0).Scan(nil, nil) {
		t.Fatalf("the index still has row %s", row)
	}
}
