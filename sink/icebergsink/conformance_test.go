package icebergsink

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/apache/iceberg-go/catalog"

	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// numbered is the row for one of the suite's records, whose values are not JSON.
type numbered struct {
	N     int64  `json:"n"`
	Value []byte `json:"value"`
}

type numberingSink struct{ *Sink }

func (s numberingSink) Streamer() sink.Streamer { return s }

func (s numberingSink) Prepare(ctx context.Context, out *sink.Output) error {
	converted := *out
	converted.Parts = nil
	converted.Stream = sink.NewStream(func(yield func(sink.Part) bool) error {
		n := int64(out.Txid) << 32
		for _, r := range out.All() {
			n++
			row, err := json.Marshal(numbered{n, r.Value})
			if err != nil || !yield(sink.Part{Records: []sink.Record{{Value: row}}}) {
				return err
			}
		}
		return out.Err()
	})
	return s.Sink.Prepare(ctx, &converted)
}

type numberedTable struct{ *rig }

func (r numberedTable) Open() (sink.Sink, error) { return numberingSink{r.open()}, nil }

func (r numberedTable) Records(ctx context.Context) (records []sink.Record, _ error) {
	if _, err := r.other.LoadTable(ctx, r.cfg.name()); errors.Is(err, catalog.ErrNoSuchTable) {
		return nil, nil
	}
	var rows []numbered
	for _, text := range r.scan() {
		var row numbered
		must(r, json.Unmarshal([]byte(text), &row))
		rows = append(rows, row)
	}
	slices.SortFunc(rows, func(a, b numbered) int { return cmp.Compare(a.N, b.N) })
	for _, row := range rows {
		records = append(records, sink.Record{Value: row.Value})
	}
	return records, nil
}

func TestConformance(t *testing.T) {
	for name, key := range map[string][]string{"append": nil, "upsert": {"n"}} {
		t.Run(name, func(t *testing.T) {
			sinktest.Run(t, func(t *testing.T) sinktest.Target {
				return numberedTable{newRig(t, func(c *Config) {
					c.Columns = []filesink.Column{{Name: "n", Type: filesink.TypeInt}, {Name: "value", Type: filesink.TypeBytes}}
					c.PartitionBy = ""
					c.Key = key
				})}
			}, sinktest.ValuesOnly())
		})
	}
}
