package inbox

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/pebblestate"
)

func TestReceiverContinuesDuringAWrite(t *testing.T) {
	t.Parallel()
	r, proceed := newRig(t, "a"), make(chan struct{})
	r.in.cfg.DB = func() *pebblestate.DB {
		<-proceed
		return r.db
	}
	r.add(0, "written", segmentBytes)
	r.add(0, "meanwhile", 0)
	close(proceed)
	r.commit(1, true)
	if data, _ := r.in.inMemory(0, r.sources[0].Partition()); data != nil {
		t.Error("the write has outlasted its transaction")
	}
	r.expect(r.batch(0), "written meanwhile")
	r.expect(r.reread(1), "written meanwhile")
}

func TestCopyIsReadInOrderAndOnlyByItsTable(t *testing.T) {
	t.Parallel()
	const segments = 4 * decompressedAhead
	r := newRig(t, "a", "b")
	r.add(0, "before", 0)
	r.commit(1, false)
	var copied []string
	for i := range segments {
		copied = append(copied, fmt.Sprint(i))
		r.add(1, copied[i], segmentBytes)
	}
	r.commit(1, false)
	r.add(0, "after", 0)
	r.commit(2, true)
	r.must(r.Save(t.Context(), nil))
	reads := 0
	r.in.cfg.DB = func() *pebblestate.DB {
		reads++
		return r.db
	}
	ranges, _ := r.in.Choose(func(batch.Partition) int64 { return 0 }, emitter.Limit{})
	r.expect(r.read(ranges, r.in.Emitter), strings.Join(slices.Concat([]string{"before", "after"}, copied), " "))
	if reads != segments+2 {
		t.Errorf("%d segments are read from the store", reads)
	}
}
