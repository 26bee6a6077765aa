package inbox

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate"
)

func TestCopyIsStoredCompressed(t *testing.T) {
	t.Parallel()
	r := newRig(t, "a")
	r.add(0, "usual", segmentBytes)
	r.add(0, "large"+strings.Repeat(" ", maxCompressedBytes-100), 0)
	r.add(0, "huge"+strings.Repeat(" ", maxCompressedBytes), 0)
	r.commit(1, true)
	r.must(r.Save(t.Context(), nil))
	pending := r.in.bytes
	r.restart()
	if r.in.bytes != pending {
		t.Errorf("%d bytes are pending after a restart, and %d before it", r.in.bytes, pending)
	}
	r.expect(r.batch(0), "usual large huge")
	r.expect(r.reread(1), "usual large huge")

	snap, err := r.db.Snapshot()
	r.must(err)
	stored, _, err := pebblestate.ReadInputSegment(snap, "test", 0)
	r.must(err)
	r.must(snap.Close())
	if len(stored) > segmentBytes/100 {
		t.Errorf("a segment of spaces takes %d bytes", len(stored))
	}

	truncated := []pebblestate.InputSegment{{Number: 0, Data: stored[:len(stored)/2]}}
	r.must(pebblestate.WriteInput(t.Context(), r.db, pebblestate.Input{Log: "test", Segments: truncated}))
	r.expect(r.reread(1), string(batch.CodeStoreDamaged))
}
