package engine

import (
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/embedded"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// runLogger spells the phrases in warnings and errors. For a program that has no command line, it also rewrites their
// commands and flags.
type runLogger struct {
	hclog.Logger
	speller  phrase.Speller
	embedded bool
}

func (l runLogger) Warn(msg string, args ...any) {
	msg, args = l.adapt(msg, args)
	if s, ok := l.Logger.(*slogLogger); ok { // called directly, so that the record's source is our caller
		s.log(hclog.Warn, msg, args)
		return
	}
	l.Logger.Warn(msg, args...)
}

func (l runLogger) Error(msg string, args ...any) {
	msg, args = l.adapt(msg, args)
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

// adapt returns the message and the key-value pairs to log. Among the values, it rewrites commands only in remedies,
// because the others can quote input.
func (l runLogger) adapt(msg string, args []any) (string, []any) {
	args = l.speller.Args(args)
	if !l.embedded {
		return msg, args
	}
	for i := 1; i < len(args); i += 2 {
		switch v := args[i].(type) {
		case error:
			args[i] = embedded.Remedies(v)
		case string:
			if args[i-1] == "remedy" {
				args[i] = embedded.Text(v)
			}
		}
	}
	return embedded.Text(msg), args
}
