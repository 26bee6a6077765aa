package filesink

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/sink"
)

func TestOnlyTheRowGroupsOfAReleaseFollowTheMemoryLimit(t *testing.T) {
	records := make([]sink.Record, 20_000)
	for i := range records {
		records[i].Value = fmt.Appendf(nil, `{"text":"%0100d"}`, i)
	}
	rowGroups := func(out *sink.Output) int {
		dir := t.TempDir()
		format := Format{Form: FormParquet, Compression: "none", Columns: []Column{{Name: "text", Type: TypeString}}}
		s, err := New(Config{Pipeline: "p", Sink: "out", Dir: dir, Format: format})
		must(t, err)
		defer s.Close(t.Context())
		_, err = s.Claim(t.Context(), 1)
		must(t, err)
		out.Stream = sink.NewStream(func(yield func(sink.Part) bool) error {
			yield(sink.Part{Records: records})
			return nil
		})
		out.Stream.Room = 512 << 10
		must(t, s.Prepare(t.Context(), out))
		must(t, s.Commit(t.Context()))
		names, err := filepath.Glob(filepath.Join(dir, "*.parquet"))
		must(t, err)
		content, err := os.ReadFile(names[0])
		must(t, err)
		file, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)))
		must(t, err)
		return len(file.RowGroups())
	}
	ofBatch := rowGroups(&sink.Output{Txid: 2, Epoch: 1})
	ofRelease := rowGroups(&sink.Output{First: 1, Txid: 2, Epoch: 1})
	if ofBatch != 1 || ofRelease < 4 {
		t.Errorf("a batch has %d row groups, and a release %d", ofBatch, ofRelease)
	}
}
