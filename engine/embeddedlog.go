package engine

import (
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/embedded"
)

// embeddedLogger rewrites the commands and flags in warnings and errors for a program that has no command line.
type embeddedLogger struct{ hclog.Logger }

func (l embeddedLogger) Warn(msg string, args ...any) {
	if s, ok := l.Logger.(*slogLogger); ok { // called directly, so that the record's source is our caller
		s.log(hclog.Warn, embedded.Text(msg), embeddedArgs(args))
		return
	}
	l.Logger.Warn(embedded.Text(msg), embeddedArgs(args)...)
}

func (l embeddedLogger) Error(msg string, args ...any) {
	if s, ok := l.Logger.(*slogLogger); ok {
		s.log(hclog.Error, embedded.Text(msg), embeddedArgs(args))
		return
	}
	l.Logger.Error(embedded.Text(msg), embeddedArgs(args)...)
}

func (l embeddedLogger) With(args ...any) hclog.Logger { return embeddedLogger{l.Logger.With(args...)} }

func (l embeddedLogger) Named(name string) hclog.Logger { return embeddedLogger{l.Logger.Named(name)} }

// embeddedArgs rewrites the remedies among key-value pairs. Other values can quote input, and stay as they are.
func embeddedArgs(args []any) []any {
	args = slices.Clone(args)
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
	return args
}
