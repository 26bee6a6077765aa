package deliver

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/sink"
)

// numbered returns the output of one task in pieces of three records, whose offsets are their indices.
func numbered(n, valueBytes int) Pieces {
	return func(yield func(Piece) bool) error {
		var p Piece
		for i := range int64(n) {
			p.Records = append(p.Records, sink.Record{Offset: i, Value: make([]byte, valueBytes)})
			p.Indices = append(p.Indices, i)
			if len(p.Records) < 3 {
				continue
			}
			if !yield(p) {
				break
			}
			p = Piece{}
		}
		return nil
	}
}

func offsetsOf(t *testing.T, read source) (offsets []int64) {
	out := &sink.Output{Stream: sink.NewStream(read)}
	for _, r := range out.All() {
		offsets = append(offsets, r.Offset)
	}
	if err := out.Err(); err != nil {
		t.Fatal(err)
	}
	return offsets
}

func TestRefusalsKeepTheirIndicesAcrossPieces(t *testing.T) {
	rest := numbered(9, 1).without([]sink.Refusal{{Index: 0}, {Index: 3}, {Index: 4}, {Index: 5}})
	second := []sink.Refusal{{Index: 1}, {Index: 3}}
	rows, err := rest.refusals(second, "out")
	if err != nil || len(rows) != 2 || rows[0].Index != 2 || rows[1].Index != 7 {
		t.Errorf("the second search has refused %+v, %v; want the indices 2 and 7", rows, err)
	}
	if got := offsetsOf(t, rest.without(second).parts); !slices.Equal(got, []int64{1, 6, 8}) {
		t.Errorf("the records %v remain", got)
	}
	if _, err := rest.refusals([]sink.Refusal{{Index: 3}, {Index: 1}}, "out"); err == nil {
		t.Error("refusals out of order are accepted")
	}
}

func TestKeptOutputSpansBlocks(t *testing.T) {
	names := []string{"small", "large", "last"}
	outputs := []Pieces{numbered(3, 1), numbered(30, keptBlockBytes/7), numbered(6, 1)}
	w := keptWriter{blocks: spilltest.Space(t, 1).NewBlocks()}
	for i, name := range names {
		if err := w.add(name, &sink.Output{Stream: sink.NewStream(outputs[i].parts)}); err != nil {
			t.Fatal(err)
		}
	}
	w.endBlock()
	if got, err := keptSinks(w.blocks); err != nil || !slices.Equal(got, names) || w.blocks.Len() != 5 {
		t.Fatalf("%d blocks have output for %q, %v", w.blocks.Len(), got, err)
	}
	for i, name := range names {
		if got := offsetsOf(t, keptOutput{name, w.blocks}.parts); !slices.Equal(got, offsetsOf(t, outputs[i].parts)) {
			t.Errorf("sink %s gets the records %v", name, got)
		}
	}
}
