package asof

import (
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
)

// LateVersions describes the versions that arrive behind a table's watermark. The rows that have already looked the table
// up keep their results. Such a version therefore stops the batch, unless its source states a lateness. The table then
// accepts it with a warning. The zero value is ready for use.
type LateVersions struct{ first plan.Warning }

// Warning returns the warning that counts one such version. A run shows only the first text, so it is built only once.
func (l *LateVersions) Warning(s phrase.Speller, table string, at int64, mark plan.Watermark) plan.Warning {
	if l.first.Count == 0 {
		l.first = plan.Warning{
			Subject: s.Sprintf("%s, late versions", phrase.State(table)),
			Text:    lateCause(at, mark),
			Remedy: "send each version before it takes effect, or allow more lateness in the sources of the table " +
				"and of its readers",
			Count: 1,
		}
	}
	return l.first
}

// LateVersion returns the row of plan.TaskContext.LateVersions for such a version, without its origin.
func LateVersion(s phrase.Speller, table string, at int64, mark plan.Watermark) *plan.Rejected {
	return &plan.Rejected{
		Kind: plan.RejectLate, Step: s.Sprintf("%s", phrase.State(table)), Cause: lateCause(at, mark),
		Remedy: remedy.CountLateVersion.Spell(s), Delay: mark.Delay(at),
	}
}

func lateCause(at int64, mark plan.Watermark) string {
	return "a version for " + plan.TimeText(at) + " arrived behind the watermark " + plan.TimeText(int64(mark)) +
		", so earlier lookups may have missed it"
}
