package aggcell

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
)

// listDeltas returns deltas with two lists and a float sum, and their merge from first to last.
func listDeltas(t *testing.T, rng *rand.Rand, n int) (deltas [][]byte, all []byte) {
	for i := range int64(n) {
		d := AppendSumFloat(AppendCollect(nil, []value.Value{value.IntOf(i)}), rng.ExpFloat64(), 1)
		d = AppendCollect(d, []value.Value{value.IntOf(-i), value.StringOf("x")}[:rng.IntN(3)])
		deltas = append(deltas, d)
		if i == 0 {
			all = d
		} else {
			all = mergeOrFail(t, all, d)
		}
	}
	return deltas, all
}

func mergeOrFail(t *testing.T, a, b []byte) []byte {
	t.Helper()
	merged, err := Merge(nil, a, b)
	if err != nil {
		t.Fatal(err)
	}
	return merged
}

func TestSequencesGiveTheSameSumInAnyGrouping(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var grouped func(operands [][]byte) []byte
	grouped = func(operands [][]byte) []byte {
		if len(operands) == 1 {
			return operands[0]
		}
		cut := 1 + rng.IntN(len(operands)-1)
		return mergeOrFail(t, grouped(operands[:cut]), grouped(operands[cut:]))
	}
	for round := range 100 {
		operands, want := listDeltas(t, rng, 30)
		for i := round % 2; i < len(operands); i++ { // with and without a value to start from
			operands[i] = AppendSequence(nil, operands[i])
		}
		if got, err := Folded(grouped(operands)); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("got %x (%v), want %x", got, err, want)
		}
	}
}

func TestPrependListsUndoesCutLists(t *testing.T) {
	deltas, want := listDeltas(t, rand.New(rand.NewPCG(3, 4)), 10)
	var earlier [][]byte
	cells := deltas[0]
	for _, d := range deltas[1:] {
		lists, rest, err := CutLists(cells)
		if err != nil {
			t.Fatal(err)
		}
		earlier, cells = append(earlier, lists), mergeOrFail(t, rest, d)
	}
	if got, err := PrependLists(earlier, cells); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %x (%v), want %x", got, err, want)
	}
	one := AppendCollect(nil, nil)
	for _, lists := range [][]byte{nil, one, bytes.Repeat(one, 3), earlier[0][:2]} {
		if _, err := PrependLists([][]byte{lists}, cells); batch.CodeOf(err) != batch.CodeStoreDamaged {
			t.Errorf("with the lists %x: %v", lists, err)
		}
	}
}

func TestAMalformedSequenceIsCorrupt(t *testing.T) {
	valid := AppendSequence(nil, AppendCount(nil, 1))
	for _, b := range [][]byte{valid[:1], valid[:len(valid)-1], AppendSequence(nil, valid)} {
		if _, err := Folded(b); batch.CodeOf(err) != batch.CodeStoreDamaged {
			t.Errorf("%x: %v", b, err)
		}
	}
}
