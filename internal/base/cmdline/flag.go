package cmdline

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Flag is a flag of a command, and the field that does the same in Go. Its methods return changed copies.
type Flag struct {
	name, field string
	value       *string // nil if it has none
	placeholder string  // stands for a value that the user has to choose; only the command line shows it
}

// The flags that messages advise. Messages write a flag as plain text if its command has no equivalent in Go.
var (
	Data    = Flag{name: "--data", field: "Options.DataDir"}
	Fresh   = Flag{name: "--fresh", field: "Options.Fresh"}
	Refill  = Flag{name: "--refill", field: "Options.Refill"}
	Standby = Flag{name: "--standby", field: "Options.Standby"}
	Timeout = Flag{name: "--timeout", field: "Target.Timeout"}

	Accept     = Flag{name: "--accept", field: "MigrateOptions.Accept"}
	AcceptLoss = Flag{name: "--accept-loss", field: "MigrateOptions.AcceptLoss"}
	Backfill   = Flag{name: "--backfill", field: "MigrateOptions.Backfill"}
	Drop       = Flag{name: "--drop", field: "MigrateOptions.Drop"}
	DropField  = Flag{name: "--drop-field", field: "MigrateOptions.DropFields"}
	DryRun     = Flag{name: "--dry-run", field: "MigrateOptions.DryRun"}
	FromInput  = Flag{name: "--from-input", field: "MigrateOptions.FromInput"}
	Rebuild    = Flag{name: "--rebuild", field: "MigrateOptions.Rebuild"}
	RebuildAll = Flag{name: "--rebuild all", field: "MigrateOptions.RebuildAll"}
	Rename     = Flag{name: "--rename", field: "MigrateOptions.Rename"}
	StartEmpty = Flag{name: "--start-empty", field: "MigrateOptions.StartEmpty"}

	AcceptZoneRules = Flag{name: "--accept-zone-rules", field: "Options.AcceptZoneRules"}
	SkipRecord      = Flag{name: "--skip-record", field: "Options.SkipRecords"}

	From = Flag{name: "--from", field: "VerifyOptions.From"}

	Delete   = Flag{name: "--delete", field: "KeepOptions.Delete"}
	NoDelete = Flag{name: "--no-delete", field: "KeepOptions.NoDelete"}

	DeleteExtra = Flag{name: "--delete", field: "ResetSinksOptions.Delete"}
	KeepExtra   = Flag{name: "--no-delete", field: "ResetSinksOptions.NoDelete"}

	DiscardPosted        = Flag{name: "--discard-posted", field: "Options.DiscardPosted"}
	RestoreWithoutPosted = Flag{name: "--discard-posted", field: "RestoreOptions.DiscardPosted"}

	Name       = Flag{name: "--name", field: "SavepointOptions.Name"}
	AnySinks   = Flag{name: "--any-sinks", field: "RestoreOptions.AnySinks"}
	OtherStore = Flag{name: "--other-store", field: "RestoreOptions.OtherStore"}
	Replace    = Flag{name: "--replace", field: "RestoreOptions.Replace"}
	ToTxid     = Flag{name: "--to-txid", field: "RestoreOptions.To"}

	OutOfRange = Flag{name: "--out-of-range", field: "ResetOptions.OutOfRange"}
	Partition  = Flag{name: "--partition", field: "ResetOptions.Partition"}
	Source     = Flag{name: "--source", field: "ResetOptions.Source"}
	To         = Flag{name: "--to", field: "ResetOptions.To"}
	Topic      = Flag{name: "--topic", field: "ResetOptions.Topic"}

	TokenFile       = Flag{name: "--token-file", field: "HandlerOptions.TokenFile"}
	ReadTokenFile   = Flag{name: "--read-token-file", field: "HandlerOptions.ReadTokenFile"}
	AllowLocalUsers = Flag{name: "--allow-local-users", field: "HandlerOptions.AllowLocalUsers"}
)

// Set gives the flag a value.
func (f Flag) Set(value any) Flag {
	f.value = new(fmt.Sprint(value))
	return f
}

// Each repeats the flag for each of the values.
func (f Flag) Each(values []string) (all Flags) {
	for _, v := range values {
		all = append(all, f.Set(v))
	}
	return all
}

// Placeholder gives the flag a word such as NAME, which the user has to replace.
func (f Flag) Placeholder(word string) Flag {
	f.placeholder = word
	return f
}

// Spell implements phrase.Phrase.
func (f Flag) Spell(s phrase.Speller) string {
	text := f.name
	if s.Caller.IsProgram {
		text = f.field
	} else if f.placeholder != "" {
		text += " " + f.placeholder
	}
	if f.value != nil {
		text += " " + Quote(*f.value)
	}
	return text
}

func (f Flag) String() string { return f.Spell(phrase.Speller{}) }

// Flags are several flags of one command.
type Flags []Flag

// Spell implements phrase.Phrase.
func (all Flags) Spell(s phrase.Speller) string {
	var texts []string
	for _, f := range all {
		texts = append(texts, f.Spell(s))
	}
	if s.Caller.IsProgram {
		return strings.Join(texts, ", ")
	}
	return strings.Join(texts, " ")
}

// Args returns the flags as the arguments of a process, which need no quotes.
func (all Flags) Args() []string {
	args := []string{}
	for _, f := range all {
		args = append(args, strings.Fields(f.name)...)
		if f.value != nil {
			args = append(args, *f.value)
		}
	}
	return args
}

func (all Flags) String() string { return all.Spell(phrase.Speller{}) }
