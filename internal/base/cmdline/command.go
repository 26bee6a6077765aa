// Package cmdline holds the commands and flags that messages advise, as phrases.
//
// The user of a command gets a command line that can be pasted into a shell. A program that embeds the engine has no
// command line, so it gets the Go functions and fields that do the same:
//
//	cmdline.Migrate.With(cmdline.Rebuild.Set("totals")).Run()
//	// run `tridentd migrate orders.yaml --rebuild totals`
//	// call admin.Migrate with MigrateOptions.Rebuild totals
package cmdline

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Command is a command of tridentd for the pipeline that a message is about. Its methods return changed copies.
type Command struct {
	name     string
	fixed    string // what always follows the pipeline on the command line
	function string // the Go function that does the same, or empty
	operands []string
	flags    []Flag
}

// The commands that messages advise.
var (
	Run              = Command{name: "run", function: "engine.Start"}
	Migrate          = Command{name: "migrate", function: "admin.Migrate"}
	Verify           = Command{name: "replay", fixed: "--verify", function: "admin.Verify"}
	CreateSavepoint  = Command{name: "savepoint create", function: "admin.CreateSavepoint"}
	RestoreSavepoint = Command{name: "savepoint restore", fixed: "NAME", function: "admin.Restore"}
	Abandon          = Command{name: "abandon", function: "admin.Abandon"}
	KeepOutput       = Command{name: "keep-output", function: "admin.KeepOutput"}
	Resync           = Command{name: "resync", function: "admin.Resync"}
	Detach           = Command{name: "detach", function: "admin.Detach"}
	Repair           = Command{name: "repair", function: "admin.Repair"}
	ResetOffsets     = Command{name: "offsets reset", function: "admin.ResetOffsets"}

	ExportToZooKeeper = Command{name: "offsets export", fixed: "--to zookeeper"}
	Doctor            = Command{name: "doctor"}
	Pause             = Command{name: "pause"}
	Query             = Command{name: "query"}
	Resume            = Command{name: "resume", function: "Handle.Resume"}
	Reload            = Command{name: "reload"}
	Status            = Command{name: "status"}

	// StartOver discards a pipeline's results, and computes them again from what the sources still hold. A program
	// has to move the data directory itself.
	StartOver = ByCaller(
		Command{name: "run", fixed: "--start-over"}.Run(),
		phrase.Of("move the data directory away and %s", Run.With(Fresh).Run()))
)

// RestoreNamed returns the command that restores a particular savepoint.
func RestoreNamed(savepoint string) Command {
	return Command{name: RestoreSavepoint.name, function: RestoreSavepoint.function}.For(savepoint)
}

// ResetSink returns the command that makes a sink's destination continue from the store's last commit.
func ResetSink(name string) Command {
	return Command{name: "sinks reset", function: "admin.ResetSinks"}.For(name)
}

// For adds operands, such as the names of tables.
func (c Command) For(operands ...string) Command {
	c.operands = slices.Concat(c.operands, operands)
	return c
}

// With adds flags.
func (c Command) With(flags ...Flag) Command {
	c.flags = slices.Concat(c.flags, flags)
	return c
}

// Run returns the advice to run the command, as an imperative phrase.
func (c Command) Run() phrase.Phrase { return c.after("run", "call") }

// By names the command as the means of something, as in "drop it with `tridentd abandon FILE`".
func (c Command) By() phrase.Phrase { return c.after("with", "by calling") }

func (c Command) after(beforeCommand, beforeFunction string) phrase.Phrase {
	return phrase.Func(func(s phrase.Speller) string {
		if s.Caller.IsProgram && c.function != "" {
			return beforeFunction + " " + c.Spell(s)
		}
		return beforeCommand + " " + c.Spell(s)
	})
}

// Spell implements phrase.Phrase.
func (c Command) Spell(s phrase.Speller) string {
	switch {
	case s.Caller.IsProgram && c.function != "":
		return c.call(s)
	case s.Caller.IsProgram:
		return "`" + c.name + c.arguments() + "` through cli.Execute"
	}
	pipeline := "FILE"
	if s.Caller.Pipeline != "" {
		pipeline = Quote(s.Caller.Pipeline)
	}
	if s.Caller.Data != "" {
		c = c.With(Data.Set(s.Caller.Data))
	}
	return "`" + Quote(cmp.Or(s.Caller.Executable, "tridentd")) + " " + c.name + " " + pipeline + c.arguments() + "`"
}

func (c Command) String() string { return c.Spell(phrase.Speller{}) }

// arguments returns what follows the pipeline on the command line, each argument after a space.
func (c Command) arguments() string {
	var b strings.Builder
	if c.fixed != "" {
		b.WriteString(" " + c.fixed)
	}
	for _, operand := range c.operands {
		b.WriteString(" " + Quote(operand))
	}
	for _, f := range c.flags {
		b.WriteString(" " + f.String())
	}
	return b.String()
}

// call describes the call of the command's function.
func (c Command) call(s phrase.Speller) string {
	var arguments []string
	for _, operand := range c.operands {
		arguments = append(arguments, Quote(operand))
	}
	for _, f := range c.flags {
		arguments = append(arguments, f.Spell(s))
	}
	if arguments == nil {
		return c.function
	}
	return c.function + " with " + strings.Join(arguments, ", ")
}

// ByCaller returns a phrase that is worded differently for the user of a command and for a program.
func ByCaller(command, program phrase.Phrase) phrase.Phrase {
	return phrase.Func(func(s phrase.Speller) string {
		if s.Caller.IsProgram {
			return program.Spell(s)
		}
		return command.Spell(s)
	})
}

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// Quote returns s as one word of a POSIX shell.
func Quote(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Program is the caller of the Go API.
var Program = phrase.Caller{IsProgram: true}

type callerKey struct{}

// NewContext passes the arguments of a command through the Go API.
func NewContext(ctx context.Context, c phrase.Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the caller that NewContext has added, or else Program.
func CallerOf(ctx context.Context) phrase.Caller {
	if c, ok := ctx.Value(callerKey{}).(phrase.Caller); ok {
		return c
	}
	return Program
}
