package replaytest

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/memsource"
)

func TestTheListOfBatchesOverwritesNoSource(t *testing.T) {
	err := write(t.TempDir(), &scripted.Input{Sources: map[string]*memsource.Source{"batches": {}}})
	if err == nil || !strings.Contains(err.Error(), "another name") {
		t.Errorf("got %v", err)
	}
}
