package updating

import (
	"testing"

	"github.com/tridentd/tridentd/internal/op/failing"
)

func TestOnlyTheDescriptionOfAFailureMayDiffer(t *testing.T) {
	stored := func(row, id, where string) []byte {
		failure := failing.Row{ID: []byte(id), Where: where}
		return AppendFailure(AppendKeyed(nil, []byte("key"), []byte(row)), failure.Append(nil))
	}
	was := stored("row", "id", "key 1")
	if !SameValue(was, stored("row", "id", "group (k = 1)")) {
		t.Error("a reworded failure differs")
	}
	for _, is := range [][]byte{stored("other", "id", "key 1"), stored("row", "other", "key 1"), was[:len(was)-1]} {
		if SameValue(was, is) {
			t.Errorf("%q is taken for %q", is, was)
		}
	}
}
