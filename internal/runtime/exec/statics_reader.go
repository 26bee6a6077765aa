package exec

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// StaticReader reads the static tables of a pipeline. They stay in memory, as records and in the form that lookups use.
type StaticReader struct {
	Logger hclog.Logger
	// Ceiling is how much memory all tables may take. Zero means no limit.
	Ceiling int64

	used int64
}

// recordBytes is what a record takes besides its key and its value.
const recordBytes = 96

var staticContent = spill.Content{
	Op: "read", What: "the static tables", Remedy: phrase.Plain("read the largest one as a source, and keep its rows in a latest table"),
}

// count adds records to the memory in use, and refuses too many.
func (sr *StaticReader) count(records []batch.Record) error {
	for i := range records {
		sr.used += 2 * int64(len(records[i].Key)+len(records[i].Value)+recordBytes)
	}
	if sr.Ceiling > 0 && sr.used > sr.Ceiling {
		return staticContent.Refusal(sr.Ceiling)
	}
	return nil
}

// Read reads what a static table holds now.
func (sr *StaticReader) Read(ctx context.Context, s *plan.Static) (pebblestate.StaticTable, error) {
	return compute.ReadStatic(ctx, s, plan.Env{Logger: sr.Logger.With("table", s.Name), Buffer: sr.Ceiling / 16}, sr.count)
}
