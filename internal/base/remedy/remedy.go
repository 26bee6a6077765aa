// Package remedy holds the remedies that the errors of several packages share.
//
// A remedy names each command in backquotes and in full, with FILE for the pipeline: `tridentd repair FILE`. The command
// line replaces FILE with the arguments that it was given (see [Fill]), so that the command can be pasted into a shell.
package remedy

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

const (
	// StartOver is the last resort for a store that cannot continue.
	StartOver = "move the data directory away and recompute from what the sources still hold with " +
		"`tridentd run FILE --fresh`"
	// StartOverCommand discards a pipeline's results, and computes them again from what the sources still hold.
	StartOverCommand = "`tridentd run FILE --start-over`"
	// OrStartOver ends a remedy for a user who does not need the stored results.
	OrStartOver = "; to discard the stored results and start over, run " + StartOverCommand
	// Restore is the remedy for a corrupt store.
	Restore = "restore a savepoint with `tridentd savepoint restore FILE NAME --replace`; without one, " + StartOver
	// FindStore is the remedy for a data directory that is empty, or older than what the pipeline has written elsewhere.
	FindStore = "pass the directory that holds the pipeline's data with --data, or restore a savepoint with " +
		"`tridentd savepoint restore FILE NAME --replace`"
	// StoreMissing is the remedy for an empty data directory of a pipeline that has run.
	StoreMissing = FindStore + "; to recompute from what the sources still hold, run `tridentd run FILE --fresh`"
	// SkipLost is the remedy for positions whose records the source has deleted.
	SkipLost = "restore the records, or continue without them with " +
		"`tridentd offsets reset FILE --to earliest --out-of-range`"
)

var (
	// Overflow is the remedy for an aggregate whose value does not fit its type.
	Overflow = phrase.Of("nothing of this batch was applied: filter out the values that are too large, then %s",
		phrase.ByLanguage{
			YAML: "keep the state's rows with `tridentd migrate FILE --accept`",
			SQL:  "run `tridentd migrate FILE`",
		})
	// SkipBad is the advice to continue without the records that fail.
	SkipBad = phrase.Set(phrase.Global("on_bad_record", "skip", "dead_letter").
		InGo("engine.OnBadRecord with engine.Skip or engine.DeadLetter"))

	// OtherGroup is the remedy for a name that cannot be used for a consumer group.
	OtherGroup = phrase.Of("name another group (%s)", groupName)
	// GroupMembers is the remedy for a consumer group that other clients have joined.
	GroupMembers = phrase.Of("stop the consumers in the group, or give the pipeline a group of its own (%s); "+
		"batches continue meanwhile", groupName)

	groupName = phrase.Option("group", "NAME").InGo("kafka.Source.Group")
)

// GroupDenied is the remedy for a consumer group that the user has no permission for.
func GroupDenied(group string) phrase.Phrase {
	return phrase.Of("grant the user Read on group %s, or switch the mirror off (%s)",
		group, phrase.Option("group", "off").InGo("kafka.Source.NoMirror"))
}

// RereadTopic returns the command that moves every partition of p's topic, or file, to its first record.
func RereadTopic(p batch.Partition) string {
	return fmt.Sprintf("`tridentd offsets reset FILE --to earliest --source %s --topic %s`", Quote(p.Source), Quote(p.Topic))
}

// Reset returns the command that moves p, and no other partition, to an offset.
func Reset(p batch.Partition, offset int64) string {
	return fmt.Sprintf("`tridentd offsets reset FILE --to %d --source %s --topic %s --partition %d`",
		offset, Quote(p.Source), Quote(p.Topic), p.Number)
}

// Truncated is the remedy for a partition that lost processed records. It advises to continue at offset. exact says
// that the partition is known to be unchanged below it.
func Truncated(p batch.Partition, offset int64, exact bool) string {
	text := "the topic lost records that were processed, for example in an unclean leader election: to keep their " +
		"results and continue, run " + Reset(p, offset)
	if !exact && offset > 0 {
		text += fmt.Sprintf("; the cut may lie before offset %d, and this skips any new records between the two, "+
			"so pass the offset of the cut to --to if you know it", offset)
	}
	return text + "; to drop their results, " + StartOver
}

var (
	plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)
	command   = regexp.MustCompile("(`tridentd(?: [a-z]+){1,2}) FILE([^`]*)`")
)

// Quote returns s as one word of a POSIX shell.
func Quote(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Fill completes the commands in text with the pipeline's file or name, and with --data unless data is empty.
func Fill(text, pipeline, data string) string {
	if data != "" {
		data = " --data " + Quote(data)
	}
	return command.ReplaceAllStringFunc(text, func(found string) string {
		m := command.FindStringSubmatch(found)
		return m[1] + " " + Quote(pipeline) + m[2] + data + "`"
	})
}
