package aggregate

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

// bucketOf returns the value in which each function has seen the multiples of its step, and none for a step of 0.
func bucketOf(t *testing.T, steps ...int) []byte {
	t.Helper()
	var deltas [][]byte
	for function, step := range steps {
		for offset := 0; step > 0 && offset < 1<<offsetBits; offset += step {
			set := make(FunctionSet, FunctionSetSize(len(steps)))
			set.Add(function)
			deltas = append(deltas, append(binary.BigEndian.AppendUint16(nil, uint16(offset)), set...))
		}
	}
	o := &Seen{Functions: len(steps)}
	val, _, err := o.Key(&plan.KeyContext{Emit: func([]byte) error { return nil }}, nil, nil, deltas)
	if err != nil {
		t.Fatal(err)
	}
	return val
}

func TestRewrittenBucketsEqualThoseOfTheOperator(t *testing.T) {
	for name, c := range map[string]struct{ steps, origins, want []int }{
		"lists":            {[]int{100, 70}, []int{1, plan.Added, 0}, []int{70, 0, 100}},
		"bitmaps":          {[]int{2, 3}, []int{plan.Added, 1, 1}, []int{0, 3, 3}},
		"a list to bitmap": {[]int{16, 1000}, []int{0}, []int{16}},
		"a bitmap to list": {[]int{1, 500}, []int{1}, []int{500}},
	} {
		got, err := RewriteSeen(len(c.steps), c.origins, false)(bucketOf(t, c.steps...))
		if want := bucketOf(t, c.want...); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %x, %v; want %x", name, got, err, want)
		}
	}
}
