package pebblestate

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestALongListIsNotCopiedForEachOperand(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var operands [][]byte
	for i := range 1000 {
		operands = append(operands, bytes.Repeat([]byte{byte(i)}, rng.IntN(8000)))
	}
	want := bytes.Join(operands, nil)
	for _, backwards := range []bool{false, true} {
		copied := 0
		concat := func(dst, older, newer []byte) ([]byte, error) {
			copied += len(older) + len(newer)
			return append(append(dst, older...), newer...), nil
		}
		m, err := newMerger(concat).Merge(nil, operands[0])
		if err != nil {
			t.Fatal(err)
		}
		add := m.MergeNewer
		if backwards {
			add = m.MergeOlder
		}
		for _, operand := range operands[1:] {
			if err := add(operand); err != nil {
				t.Fatal(err)
			}
		}
		if got, _, err := m.Finish(true); err != nil || !bytes.Equal(got, want) || copied > 20*len(want) {
			t.Errorf("backwards %t: %d bytes were copied for a list of %d, want %d: %v", backwards, copied, len(got), len(want), err)
		}
		slices.Reverse(operands)
	}
}
