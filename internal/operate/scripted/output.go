package scripted

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// Outputs collects what batches have for sinks, for Circumstances.OnOutput.
type Outputs map[string]map[batch.Txid][]sink.Record

// Add stores a copy of a batch's output for the named sink.
func (o Outputs) Add(name string, out *sink.Output) {
	if o[name] == nil {
		o[name] = map[batch.Txid][]sink.Record{}
	}
	var all []sink.Record
	for _, r := range out.All() {
		c := *r
		c.Key = slices.Clone(r.Key)
		c.Value = slices.Clone(r.Value)
		c.Headers = batch.CloneHeaders(r.Headers)
		if c.Timestamp == sink.NoTimestamp {
			c.Timestamp = out.Time.UnixMilli()
		}
		all = append(all, c)
	}
	o[name][out.Txid] = all
}
