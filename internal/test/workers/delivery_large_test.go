package workers

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
)

// padded makes each record of its target large.
type padded struct {
	*parts
	bytes int
}

func (p padded) Encode(v number, r *sink.Record) error {
	r.Headers = append(r.Headers, batch.Header{Key: "padding", Value: make([]byte, p.bytes)})
	return p.parts.Encode(v, r)
}

// The output travels between the slots in pieces, loses the refused rows, and is restored from several parts.
func TestANewOwnerFinishesLargeOutputWithoutItsRefusedRows(t *testing.T) {
	t.Parallel()
	const count, recordBytes = 120, 100_000 // one batch
	var repaired atomic.Bool
	out := &parts{keyed: true, fault: func(writer, op string, done bool) error {
		if writer == "a.slot-0" && op == "commit" && !done && !repaired.Load() {
			return batch.NewError(batch.Permanent, batch.CodeBadRecord, "", errors.New("the table has changed"), "")
		}
		return nil
	}}
	s := newSite(t)
	run := func() error {
		p, in := s.reading(count, []engine.PipelineOption{
			onCluster, engine.DeliveredBySlots("a"), engine.WithMemoryLimit(engine.MinMemoryLimit),
		})
		engine.To(in, "a", padded{out, recordBytes})
		return s.catchUp(p)
	}
	if err := run(); err == nil || !strings.Contains(err.Error(), "the slot keeps its output") {
		t.Fatalf("after a refusal of committed output: %v", err)
	}
	repaired.Store(true)
	if err := run(); err != nil {
		t.Fatal(err)
	}
	out.check(t, count, func(int) bool { return true })
	s.expect("dead letters", &s.letters, []string{`{"n":5}`, `{"n":102}`})
}
