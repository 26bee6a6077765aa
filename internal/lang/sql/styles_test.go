package sql

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

func TestExtraFloatDigitsCanBeANumber(t *testing.T) {
	pipelineOf(t, "SET extra_float_digits = 1;"+keylessFile)
	_, err := Parse("p.sql", []byte("SET extra_float_digits = 0;"+keylessFile), pipeline.Options{Dir: t.TempDir()})
	if err == nil || !strings.Contains(err.Error(), "only '1' is supported") {
		t.Errorf("got %v, want an error that names the supported value", err)
	}
}
