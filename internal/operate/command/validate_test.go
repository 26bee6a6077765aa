package command

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestEachCauseIsWrittenOnce(t *testing.T) {
	var b strings.Builder
	writeSections(&b, []section{{partBatchDependent, "title", []plan.Remark{
		{What: "hours", Says: "late"},
		{What: "days", Says: "late"},
		{What: "risk", Says: "shared"},
		{What: "days", Says: "late"},
	}}})
	const want = "\ntitle\n  shared\n    affects risk\n  late\n    affects hours, days\n"
	if b.String() != want {
		t.Errorf("got%s\nwant%s", &b, want)
	}
}
