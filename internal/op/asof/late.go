package asof

import (
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
)

// LateVersions describes the versions that arrive behind a table's watermark. The table accepts them, but the rows that
// have already looked it up keep their results. The zero value is ready for use.
type LateVersions struct{ first plan.Warning }

// Warning returns the warning that counts one such version. A run shows only the first text, so it is built only once.
func (l *LateVersions) Warning(s phrase.Speller, table string, at int64, mark plan.Watermark) plan.Warning {
	if l.first.Count == 0 {
		l.first = plan.Warning{
			Subject: s.Sprintf("%s, late versions", phrase.State(table)),
			Text: s.Sprintf("a version for %s arrived behind the watermark %s, so earlier lookups may have missed it",
				plan.TimeText(at), plan.TimeText(int64(mark))),
			Remedy: "send each version before it takes effect, or allow more lateness in the sources of the table " +
				"and of its readers",
			Count: 1,
		}
	}
	return l.first
}
