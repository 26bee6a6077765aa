package container_test

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/emitter/file/container"
	"github.com/tridentd/tridentd/engine"
)

func TestARunWarnsOfAFieldThatNoFileHas(t *testing.T) {
	type row struct {
		Text    *string  `avro:"text"`
		Half    *float32 `avro:"halv"`
		Ignored int      `avro:"-"`
	}
	p := engine.New("misspelt")
	rows := engine.From(p, "rows", container.Paths("testdata/zstd.parquet"), container.Rows[row]())
	byText := engine.GroupBy(rows, func(r row) string { return *r.Text }, "text")
	engine.Aggregate(byText, "lengths", agg.MeanOf("mean", func(r row) int { return len(*r.Text) }))
	var log strings.Builder
	logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
	if err := engine.Run(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true, Logger: logger}); err != nil {
		t.Fatal(err)
	}
	if got := log.String(); strings.Count(got, "no record has it") != 1 || !strings.Contains(got, "did you mean half?") {
		t.Errorf("the log is\n%s", got)
	}
}
