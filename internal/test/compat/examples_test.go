//go:build !record

package compat

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/7e3183f9/programs/offsets"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

// runOnStores are the pipelines that run on their recorded stores instead. The example flights needs the file of its
// static table. The others are no examples.
var runOnStores = []string{
	"flights.go", "flights.yaml",
	"branches.go", "capture.go", "deadlines.go", "large.go", "lateness.go", "letters.go", "nested.go", "operators.go",
	"updating.go", "waiting.go",
}

// Each example runs in memory, on the records that testdata/samples.txtar has for its sources.
func TestExamplesOfTheReleases(t *testing.T) {
	t.Setenv("ZOOKEEPER", "127.0.0.1:1")
	t.Setenv("KAFKA_BROKERS", "127.0.0.1:1")
	samples := txtar.Parse(readFile(t, "testdata/samples.txtar")).Files
	t.Run(fifthRelease.commit+"/offsets.go", func(t *testing.T) { runExample(t, "offsets.go", offsets.Words(), samples) })

	for _, r := range releases {
		files := slices.DeleteFunc(r.sources(t), func(file txtar.File) bool {
			return !strings.HasPrefix(file.Name, "examples/") && file.Name != "daemon/demo.sql"
		})
		for name, p := range pipelinesOf(t, r, files) {
			if slices.Contains(runOnStores, name) {
				continue
			}
			t.Run(r.commit+"/"+name, func(t *testing.T) {
				if file, ok := p.(*spec.Pipeline); ok {
					p = engine.FromSpec(file)
				}
				runExample(t, name, p.(*engine.Pipeline), samples)
			})
		}
	}
}

// runExample checks that a pipeline accepts its samples, and writes to a state or a sink.
func runExample(t *testing.T, name string, p *engine.Pipeline, samples []txtar.File) {
	pl, err := p.Plan()
	check(t, err)
	in := enginetest.Input{}
	for _, source := range pl.Sources {
		records := contentOf(samples, path.Join(name, source.ID))
		if records == nil {
			records = contentOf(samples, source.ID)
		}
		if records == nil {
			t.Fatalf("there is no sample for the source %s", source.ID)
		}
		in[source.ID] = strings.Split(strings.TrimSpace(string(records)), "\n")
	}
	result := enginetest.Run(t, p, in, enginetest.Input{}) // rows that wait for the watermark leave in the next batch
	if rejected := result.Rejected(); len(rejected) > 0 {
		t.Errorf("it rejects %+v", rejected)
	}
	if !slices.ContainsFunc(result.Entries, func(e txstate.Entry) bool { return len(e.States)+len(e.Sinks) > 0 }) {
		t.Error("it writes nothing")
	}
}
