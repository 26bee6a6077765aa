package plan

import (
	"bytes"
	"testing"
)

func TestARowThatIsEncodedInPlace(t *testing.T) {
	var delta []byte
	for _, size := range []int{0, 1, 127, 128, 16383, 16384, 200, 2} {
		row := bytes.Repeat([]byte("abc"), size)[:size]
		delta = EndAppended(append(BeginAppended(delta), row...))
		if want := (Change{Row: row}).Append(nil); !bytes.Equal(delta, want) {
			t.Fatalf("a row of %d bytes has the delta %.8x, want %.8x", size, delta, want)
		}
		changes, err := ReadChanges(nil, delta, bytes.Repeat(delta, 2))
		if err != nil || len(changes) != 3 {
			t.Fatalf("rows of %d bytes give %d changes, %v", size, len(changes), err)
		}
		for _, c := range changes {
			if !c.Appended() || !bytes.Equal(c.Row, row) {
				t.Errorf("a row of %d bytes comes back with %d bytes and the weight %d", size, len(c.Row), c.Weight)
			}
		}
	}
}
