package codec

import "strings"

const (
	// textChunk is the size of one allocation for the strings of records, in bytes.
	textChunk = 4096
	// longText is the length from which a string is allocated separately, so that little of a chunk is wasted.
	longText = textChunk / 16
)

// texts allocates the strings of one decoder in chunks. Keeping a string keeps its chunk alive.
type texts struct{ chunk strings.Builder }

func (t *texts) of(text []byte) string {
	switch n := len(text); {
	case n >= longText:
		return string(text)
	case t.chunk.Cap()-t.chunk.Len() < n:
		t.chunk.Reset()
		t.chunk.Grow(textChunk)
	}
	at := t.chunk.Len()
	t.chunk.Write(text)
	return t.chunk.String()[at:]
}
