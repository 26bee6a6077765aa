package run

import (
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
)

// SlowWork is a batch or a fill that takes long. engine.SlowWork documents its fields.
type SlowWork struct {
	Txid         batch.Txid
	Elapsed      time.Duration
	Step         string
	Operator     string
	Examined     int64
	Emitted      int64
	SpilledBytes int64
	Message      string
}

// longStep is the time after which a running step is named next to a finished one that has taken longer.
const longStep = time.Second

// slowWork is a sample of a batch or a fill. It is immutable once it is published.
type slowWork struct {
	txid       batch.Txid // 0 for a fill
	elapsed    time.Duration
	committing bool
	timedOut   bool // an attempt has exceeded batch.timeout

	plan     *plan.Plan
	outline  *plan.Outline // see monitor.Describe
	progress monitor.Progress
	// working is the batch that progress belongs to. It is txid, unless a later batch has taken the threads for reading.
	working batch.Txid
}

// consider adopts the progress of a batch if its busiest stage has run longer than the busiest one so far.
func (w *slowWork) consider(txid batch.Txid, progress monitor.Progress) {
	if progress.Busiest().Worked > w.progress.Busiest().Worked {
		w.working, w.progress = txid, progress
	}
}

// isWaiting reports whether a batch that is being processed has no active stage.
func (w *slowWork) isWaiting() bool {
	return !w.committing && !slices.ContainsFunc(w.progress, func(u effort.Usage) bool { return u.Active })
}

// hasCulprit reports whether work in the stages accounts for the elapsed time. If not, the batch is waiting, for
// example for a sink.
func (w *slowWork) hasCulprit() bool {
	var worked time.Duration
	for _, u := range w.progress {
		worked += u.Worked
	}
	switch {
	case len(w.progress) == 0:
		return false
	case w.committing: // a large result takes long to commit, but has also taken long to compute
		return worked >= w.elapsed/5
	default: // the progress is that of one attempt, or of one step on each slot
		return w.timedOut || worked >= w.elapsed/100
	}
}

func (w *slowWork) spilled() (bytes int64) {
	for _, u := range w.progress {
		bytes += u.Spilled
	}
	return bytes
}

// cause describes the work without any value of a row, so that the readers of other views may see it.
func (w *slowWork) cause() string {
	text := "a fill"
	if w.txid != 0 {
		text = fmt.Sprint("batch ", w.txid)
	}
	text += " has run for " + w.elapsed.Round(time.Second).String()
	switch {
	case w.committing:
		text += ", and is being committed"
	case w.timedOut:
		text += ", and exceeds its timeout"
	}
	if !w.hasCulprit() {
		return text
	}
	if w.working != w.txid {
		text += fmt.Sprint(", behind batch ", w.working)
	}
	busiest := w.progress.Busiest()
	text += ": " + monitor.Summarize(w.plan, w.outline, busiest)
	if current := w.progress.Current(); !busiest.Active && current.Worked >= longStep {
		text += "; now " + monitor.Summarize(w.plan, w.outline, current)
	}
	return fmt.Sprintf("%s; %s MiB spilled to disk", text, phrase.Int(w.spilled()>>20))
}

// report returns the sample as Status shows it.
func (w *slowWork) report() SlowWork {
	r := SlowWork{Txid: w.txid, Elapsed: w.elapsed, SpilledBytes: w.spilled(), Message: w.cause()}
	if w.hasCulprit() {
		u := w.progress.Busiest()
		r.Step = monitor.Describe(w.plan, w.outline, u)
		r.Operator = monitor.StageName(w.plan, u.Stage)
		r.Examined, r.Emitted = u.Examined, u.Emitted
		if key, ok := monitor.KeyOf(w.plan, u); ok {
			r.Message += fmt.Sprintf("; the key with the most rows is %.200q, with about %s", key, phrase.Int(u.KeyRows))
		}
	}
	r.Message = safetext.EscapeLine(r.Message)
	return r
}
