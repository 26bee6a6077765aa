package engine

import (
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// runLogger words the arguments of warnings and errors in the pipeline's language: SQL, YAML or Go.
type runLogger struct {
	hclog.Logger
	speller phrase.Speller
}

func (l runLogger) Warn(msg string, args ...any) {
	args = l.speller.Args(args)
	if s, ok := l.Logger.(*slogLogger); ok { // called directly, so that the record's source is our caller
		s.log(hclog.Warn, msg, args)
		return
	}
	l.Logger.Warn(msg, args...)
}

func (l runLogger) Error(msg string, args ...any) {
	args = l.speller.Args(args)
	if s, ok := l.Logger.(*slogLogger); ok {
		s.log(hclog.Error, msg, args)
		return
	}
	l.Logger.Error(msg, args...)
}

func (l runLogger) With(args ...any) hclog.Logger {
	l.Logger = l.Logger.With(args...)
	return l
}

func (l runLogger) Named(name string) hclog.Logger {
	l.Logger = l.Logger.Named(name)
	return l
}
