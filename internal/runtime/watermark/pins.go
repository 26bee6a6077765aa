package watermark

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// pins returns a warning for each reader that makes a table keep more than twice its history, or a lookup more than
// twice its retention.
func (p *Progress) pins(sources []suspect) (warnings []string) {
	for _, e := range p.Plan.Exchanges {
		st := e.OwnState()
		if st == nil || st.AsOf == nil || st.AsOf.Keep == 0 {
			continue
		}
		table := p.Times.Least(st.AsOf.Table)
		for _, reader := range st.AsOf.Readers {
			if !p.lags(reader, table, st.AsOf.Keep) {
				continue
			}
			advice := phrase.Of("let it catch up; if it is quiet, %s", p.howToAdvance(reader))
			if s := sources[reader]; s.SourceTime != nil && s.Stall != nil {
				advice = phrase.Plain(s.Stall.Remedy)
			} else if p.IsPaused {
				advice = cmdline.Resume.Run()
			}
			warnings = append(warnings, p.Plan.Speller().Sprintf(
				"%s pins the history of %s: %s, and that of the table is %s, so old rows are kept beyond %s (%s)",
				phrase.Source(p.Plan.Sources[reader].ID), phrase.Name(e.Rows().Schema.Name), p.describeMark(reader),
				plan.TimeText(table), plan.Duration(st.AsOf.Keep), advice))
		}
	}
	return warnings
}

// lags reports whether a reader's watermark is more than keep behind that of a table.
func (p *Progress) lags(reader int, table int64, keep time.Duration) bool {
	mark := p.Times.Marks[reader]
	if mark == txstate.NoTime {
		// A history that reaches back before 1970 is meant to keep everything.
		return p.standsStill(reader) && table > int64(keep)
	}
	return time.Unix(0, table).Sub(time.Unix(0, mark)) > keep
}
