// Package logging lets a source or a sink, which has only a logger, put a warning into the status of its run. It also
// silences the loggers of client libraries.
package logging

import (
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Warning says that results may be wrong.
type Warning struct {
	Subject string // a run shows one warning for each subject
	Text    string
	Remedy  phrase.Phrase
}

// Warn passes a warning to the run that a logger belongs to. Outside a run, it only logs it.
func Warn(log hclog.Logger, w Warning) {
	if l, ok := log.(*logger); ok {
		l.report(w)
		return
	}
	log.Warn(w.Subject+": "+w.Text, "remedy", w.Remedy)
}

// Attach returns a logger for which Warn calls report, as it does for all loggers that are derived from that one.
func Attach(log hclog.Logger, report func(Warning)) hclog.Logger {
	return &logger{Logger: log, report: report}
}

type logger struct {
	hclog.Logger
	report func(Warning)
}

func (l *logger) With(args ...any) hclog.Logger { return Attach(l.Logger.With(args...), l.report) }

func (l *logger) Named(name string) hclog.Logger { return Attach(l.Logger.Named(name), l.report) }
