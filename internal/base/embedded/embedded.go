// Package embedded adapts messages to a program that embeds the engine. Remedies are written for the command line,
// which such a program does not have, so this package replaces their commands and flags with Go functions and fields.
package embedded

import (
	"cmp"
	"context"
	"errors"
	"os"
	"regexp"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

type commandKey struct{}

// WithCommandLine marks the context of a command, whose messages need no rewriting.
func WithCommandLine(ctx context.Context) context.Context {
	return context.WithValue(ctx, commandKey{}, true)
}

// Is reports whether a call comes from a program's own code rather than from a command.
func Is(ctx context.Context) bool { return ctx.Value(commandKey{}) == nil }

// OutputDirVariable names the directory for the relative paths that a pipeline file writes to.
const OutputDirVariable = "TRIDENTD_OUTPUT_DIR"

// DataDir applies the defaults of engine.Options.DataDir.
func DataDir(dir string) string { return cmp.Or(dir, os.Getenv("TRIDENTD_DATA_DIR"), "tridentd-data") }

// functions maps commands to the functions that do the same.
var functions = map[string]string{
	"run":               "engine.Start",
	"migrate":           "admin.Migrate",
	"replay":            "admin.Verify",
	"savepoint create":  "admin.CreateSavepoint",
	"savepoint restore": "admin.Restore",
	"abandon":           "admin.Abandon",
	"resync":            "admin.Resync",
	"detach":            "admin.Detach",
	"repair":            "admin.Repair",
	"offsets reset":     "admin.ResetOffsets",
}

// Fields maps flags to the fields that do the same. A test in package admin checks that they exist.
var Fields = map[string]string{
	"--data":            "Options.DataDir",
	"--fresh":           "Options.Fresh",
	"--refill":          "Options.Refill",
	"--standby":         "Options.Standby",
	"--accept":          "MigrateOptions.Accept",
	"--rename":          "MigrateOptions.Rename",
	"--rebuild":         "MigrateOptions.Rebuild",
	"--backfill":        "MigrateOptions.Backfill",
	"--drop":            "MigrateOptions.Drop",
	"--from-input":      "MigrateOptions.FromInput",
	"--dry-run":         "MigrateOptions.DryRun",
	"--from":            "VerifyOptions.From",
	"--any-plan":        "VerifyOptions.AnyPlan",
	"--name":            "SavepointOptions.Name",
	"--replace":         "RestoreOptions.Replace",
	"--to-txid":         "RestoreOptions.To",
	"--other-store":     "RestoreOptions.OtherStore",
	"--any-sinks":       "RestoreOptions.AnySinks",
	"--to":              "ResetOptions.To",
	"--source":          "ResetOptions.Source",
	"--topic":           "ResetOptions.Topic",
	"--partition":       "ResetOptions.Partition",
	"--out-of-range":    "ResetOptions.OutOfRange",
	"--token-file":      "HandlerOptions.TokenFile",
	"--read-token-file": "HandlerOptions.ReadTokenFile",
	"--timeout":         "Target.Timeout",
}

// mention matches a command in backquotes, the command migrate without them, or a flag. The groups are the verb before
// a command, its name and its arguments.
var mention = regexp.MustCompile("(\\b(?:run|with) )?" +
	"(?:`tridentd ([a-z]+(?: [a-z]+)?) FILE([^`]*)`|tridentd migrate\\b)" +
	`|\B--[a-z]+(?:-[a-z]+)*`)

// Text rewrites the commands and flags in a message.
func Text(text string) string {
	text = strings.ReplaceAll(text, "run "+remedy.StartOverCommand, "move the data directory away and run `tridentd run FILE --fresh`")
	return mention.ReplaceAllStringFunc(text, func(found string) string {
		if strings.HasPrefix(found, "--") {
			return cmp.Or(Fields[found], found)
		}
		m := mention.FindStringSubmatch(found)
		verb, command, args := m[1], cmp.Or(m[2], "migrate"), m[3]
		function, ok := functions[command]
		if !ok {
			return verb + "`" + command + args + "` through cli.Execute"
		}
		function = map[string]string{"run ": "call ", "with ": "by calling "}[verb] + function
		args = strings.TrimSpace(strings.NewReplacer(" NAME", "", " --verify", "", "--rebuild all", "MigrateOptions.RebuildAll").Replace(args))
		if args == "" {
			return function
		}
		return function + " with " + Text(strings.ReplaceAll(args, " --", ", --"))
	})
}

// Remedies returns err with the remedies in it rewritten. Causes stay as they are, because they can quote input.
func Remedies(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	eachRemedy(err, func(remedy string) { text = strings.Replace(text, remedy, Text(remedy), 1) })
	return withText(err, text)
}

// Error returns err with its whole message rewritten.
func Error(err error) error {
	if err == nil {
		return nil
	}
	return withText(err, Text(err.Error()))
}

func eachRemedy(err error, f func(string)) {
	if e, ok := err.(*batch.Error); ok && e.Remedy != "" { //nolint:errorlint // this is the traversal
		f(e.Remedy)
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, e := range joined.Unwrap() {
			eachRemedy(e, f)
		}
	} else if cause := errors.Unwrap(err); cause != nil {
		eachRemedy(cause, f)
	}
}

func withText(err error, text string) error {
	if text == err.Error() {
		return err
	}
	r := &rewritten{err: err, text: text}
	if e, ok := errors.AsType[*batch.Error](err); ok {
		r.typed = new(*e)
		r.typed.Remedy = Text(e.Remedy)
		if err == error(e) && r.typed.Error() == text { //nolint:errorlint // not wrapped
			return r.typed
		}
	}
	return r
}

// rewritten is an error with another message.
type rewritten struct {
	err   error
	text  string
	typed *batch.Error // the outermost one in err, with its remedy rewritten; may be nil
}

func (r *rewritten) Error() string { return r.text }

func (r *rewritten) Unwrap() []error {
	if r.typed == nil {
		return []error{r.err}
	}
	return []error{r.typed, r.err}
}
