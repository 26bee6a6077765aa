package yaml

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

func TestContainerSettings(t *testing.T) {
	for source, want := range map[string]string{
		"{file: {paths: [a]}, decode: {avro: {schema: sale.avsc}}}":          "",
		"{file: {paths: [a]}, decode: {avro: {registry: shared}}}":           "need no registry",
		"{file: {paths: [a]}, decode: protobuf}":                             "protobuf needs",
		"{kafka: {brokers: [localhost:9092], topics: [t]}, decode: parquet}": "parquet needs files",
	} {
		file := fmt.Sprintf("pipeline: p\nsources: {s: %s}\nstreams: {n: {from: s, steps: [{aggregate: {n: count()}}]}}", source)
		_, err := Parse("p.yaml", []byte(file), pipeline.Options{Dir: writeFormats(t)})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", source, err, want)
		}
	}
}
