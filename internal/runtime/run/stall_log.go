package run

import (
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

const (
	// stallPoll is the time between two looks at the watermarks.
	stallPoll = time.Second
	// stallLogEvery is the time between two log lines about the same cause in one source.
	stallLogEvery = 10 * time.Minute
)

// stallLog warns of the stalled watermarks that need attention.
type stallLog struct {
	looked   time.Time
	previous map[sourceStall]bool // what the last look has found
	logged   map[sourceStall]time.Time
}

type sourceStall struct {
	source string
	cause  watermark.Cause
}

// sample looks at the watermarks of the current term, if that is due. A bounded run reports what waits when it ends.
func (l *stallLog) sample(s *Supervisor) {
	t := s.health.get().term.get()
	if t.runner == nil || s.cfg.UntilCaughtUp || time.Since(l.looked) < stallPoll {
		return
	}
	l.look(s.log, t.exec.EventTimes(s.Paused(), t.runner.Stats().Failing != nil).Sources, time.Now())
}

// look logs a stall only if the previous look has found it too, because partitions can be apart for a moment.
func (l *stallLog) look(log hclog.Logger, sources []watermark.SourceTime, now time.Time) {
	if l.logged == nil {
		l.logged = map[sourceStall]time.Time{}
	}
	found := map[sourceStall]bool{}
	for _, s := range sources {
		if s.Stall == nil || !s.Stall.NeedsAttention {
			continue
		}
		key := sourceStall{s.Source, s.Stall.Cause}
		found[key] = true
		if l.previous[key] && now.Sub(l.logged[key]) >= stallLogEvery {
			log.Warn(s.Stall.Message, "cause", string(s.Stall.Cause), "remedy", s.Stall.Remedy)
			l.logged[key] = now
		}
	}
	l.previous = found
	l.looked = now
}

// lateRemedies implements notice.Config.LateRemedies. A bounded run reports no stalls.
func (s *Supervisor) lateRemedies() map[string]string {
	c := s.health.get()
	t := c.term.get()
	if c.ended || t.runner == nil || s.cfg.UntilCaughtUp {
		return nil
	}
	remedies := map[string]string{}
	for _, source := range t.exec.EventTimes(s.Paused(), false).Sources {
		switch stall := source.Stall; {
		case stall == nil:
		case stall.Cause == watermark.OldRecords:
			remedies[source.Source] = stall.Remedy
		case stall.Cause == watermark.Paused: // it hides whether the records are old
			remedies[source.Source] = ""
		}
	}
	return remedies
}
