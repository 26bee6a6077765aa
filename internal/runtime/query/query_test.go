package query

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

func TestAnUnfitValueFailsOnlyItsReaders(t *testing.T) {
	s := state.Schema{
		Name: "t", Kind: "rows", Key: []state.Column{{Name: "day"}}, Values: []state.Column{{Name: "due"}, {Name: "n"}},
	}
	key := value.AppendKeyUnfit(nil, []byte("20266-01-01"))
	stored := value.AppendBinary(value.AppendBinaryUnfit(nil, []byte("20266-01-02")), value.IntOf(7))
	if row, err := DecodeUsed(nil, s, key, stored, []bool{false, false, true}); err != nil || row[2].Int() != 7 {
		t.Errorf("got %v, %v", row, err)
	}
	for _, used := range [][]bool{nil, {true, false, false}, {false, true, false}} {
		if _, err := DecodeUsed(nil, s, key, stored, used); batch.CodeOf(err) != batch.CodeViewFailed {
			t.Errorf("with the columns %v: %v", used, err)
		}
	}
}
