package scripted

import (
	"fmt"
	"maps"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/sink"
)

// sent holds a copy of the output of a run.
type sent map[delivery]*sink.Output

type delivery struct {
	sink string
	txid batch.Txid
}

func (s sent) add(name string, out *sink.Output) {
	copied := &sink.Output{}
	for part := range out.Pieces() {
		var buffer sink.Buffer
		for _, r := range part.Records {
			buffer.Add(r)
		}
		copied.Parts = append(copied.Parts, sink.Part{Partition: part.Partition, Records: buffer.Records})
	}
	s[delivery{name, out.Txid}] = copied
}

// forgetAfter removes the output of the batches that a crash has undone.
func (s sent) forgetAfter(last batch.Txid) {
	maps.DeleteFunc(s, func(d delivery, _ *sink.Output) bool { return d.txid > last })
}

// diff has a line for each of the first records in which the output of a batch in got differs from that in s.
func (s sent) diff(got sent, pl *plan.Plan, txid batch.Txid) string {
	var b strings.Builder
	for _, to := range pl.Sinks {
		at := delivery{to.Name, txid}
		for _, d := range verify.Records(s[at], got[at]) {
			fmt.Fprintf(&b, "\n  sink %s, record %d, from %s at offset %d: %s, not %s",
				to.Name, d.Number, d.Partition, d.Offset, d.Second, d.First)
		}
	}
	return b.String()
}
