package cdc

import (
	"bytes"
	"testing"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
)

// The table gains a first column, loses its second one, and has the others in reverse.
func TestAlterationConvertsEveryKeptRow(t *testing.T) {
	a := Alteration{Row: func(row []byte) ([]byte, error) { return bytes.ToUpper(row), nil }, From: []int{-1, 2, 0}}
	position := func(kept, row, before string, unchanged ...int) []byte {
		e := Event{Op: debezium.OpUpdate, Key: []byte("k"), Row: []byte(row), Before: []byte(before), Unchanged: unchanged, detailed: true}
		k := keyState{live: true, overlaps: true, versions: []version{{row: []byte(kept)}}, waiting: enc.AppendBytes(nil, e.append(nil))}
		return k.append(nil)
	}
	got, err := a.Position(value.AppendKeyInt(nil, 1), position("kept", "row", "before", 0, 1))
	if want := position("KEPT", "ROW", "BEFORE", 2); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the position is %q (%v), want %q", got, err, want)
	}

	move := func(row string) []byte { return (&half{expires: 7, content: []byte(row)}).append(nil) }
	got, err = a.Move(value.AppendKeyInt(bytes.Clone(onlyKey), nodeMoved), move("row"))
	if want := move("ROW"); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the move is %q (%v), want %q", got, err, want)
	}
}
