package run

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

func TestAProgramGetsNoCommandLineInAStatus(t *testing.T) {
	err := phrase.NewError(batch.Transient, batch.CodeUnavailable, "", io.EOF, cmdline.Repair.Run())
	speller := phrase.Speller{Caller: cmdline.Program}
	st := Status{Partitions: []PartitionStatus{{Err: err}}}
	st.fail(failure{err: err})
	st.addStandby(&condition{retrying: failure{err: err}}, false, speller)
	st.spell(speller)
	for _, text := range slices.Concat(st.Reasons, []string{st.Failure.Error(), st.Partitions[0].Err.Error()}) {
		if !strings.HasSuffix(text, "EOF (call admin.Repair)") {
			t.Errorf("got %q", text)
		}
	}
}
