package exec

import (
	"context"
	"fmt"
	"slices"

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
	table, _, err := sr.read(ctx, s)
	return table, err
}

// read is Read, and also names the files that have no bytes. It refuses a table that has only such files, as a failed
// export leaves them.
func (sr *StaticReader) read(ctx context.Context, s *plan.Static) (_ pebblestate.StaticTable, blank []string, _ error) {
	env := plan.Env{Logger: sr.Logger.With("table", s.Name), Buffer: sr.Ceiling / 16}
	table, blank, err := compute.ReadStatic(ctx, s, env, sr.count)
	if err == nil && len(blank) > 0 && len(blank) == len(table.Parts) {
		err = blankError(blank[0])
	}
	return table, blank, err
}

// checkBlank refuses a file without bytes that has had rows. blank names all files without bytes, and stored is the
// table's last version.
func checkBlank(stored *pebblestate.StaticTable, blank []string) error {
	for _, file := range blank {
		hadRows := func(p pebblestate.StaticPart) bool { return p.Partition.Topic == file && len(p.Records) > 0 }
		if slices.ContainsFunc(stored.Parts, hadRows) {
			return blankError(file)
		}
	}
	return nil
}

func blankError(file string) error {
	return batch.NewError(batch.Permanent, batch.CodeFileDamaged, "open",
		fmt.Errorf("%s has no bytes, so lookups would miss its rows", file),
		"write the file again; if it is meant to have no rows, give it a header or an empty line")
}
