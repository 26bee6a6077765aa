// Package remedy holds the remedies that the errors of several packages share.
package remedy

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

var (
	// StartOver is the last resort for a store that cannot continue.
	StartOver = phrase.Of("move the data directory away and recompute from what the sources still hold %s", runFresh.By())
	// Restore is the remedy for a corrupt store.
	Restore = phrase.Of("restore a savepoint %s; without one, %s", replaceStore.By(), StartOver)
	// FindStore is the remedy for a data directory that is empty, or older than what the pipeline has written elsewhere.
	FindStore = phrase.Of("pass the directory that holds the pipeline's data with %s, or restore a savepoint %s",
		cmdline.Data, replaceStore.By())
	// StoreMissing is the remedy for an empty data directory of a pipeline that has run.
	StoreMissing = phrase.Of("%s; to recompute from what the sources still hold, %s", FindStore, runFresh.Run())
	// RestoreSlots ends the remedy for a cluster whose slots have lost rows.
	RestoreSlots = phrase.Of("%s with the ledger's last txid", replaceStore.With(cmdline.ToTxid.Placeholder("N")).Run())
	// SkipLost is the remedy for positions whose records the source has deleted.
	SkipLost = phrase.Of("restore the records, or continue without them %s", resetToEarliest.With(cmdline.OutOfRange).By())
	// FillChanged is the remedy for a pipeline in SQL that has been edited since its last run.
	FillChanged = phrase.Of("%s, which fills what is new or changed", cmdline.Migrate.Run())
	// FewerValues is the remedy for a key whose values do not fit in memory.
	FewerValues = phrase.Of("keep fewer values for each key, with a window, a ttl or more keys, and apply that change %s",
		cmdline.Migrate.By())
	// Unfit is the remedy for a value of a database's table that the declared type cannot hold.
	Unfit = phrase.Of("correct the value in the database and %s, or declare the column with a type that takes it, "+
		"such as text", cmdline.Resync.Run())
	// NameEncoding is the remedy for a record that is not UTF-8.
	NameEncoding = phrase.Of("save the file as UTF-8, or name its encoding, as in %s",
		phrase.Option("encoding", "windows-1252").Where("in the file settings").InGo(`file.Format.Encoding = "windows-1252"`))

	runFresh        = cmdline.Run.With(cmdline.Fresh)
	replaceStore    = cmdline.RestoreSavepoint.With(cmdline.Replace)
	resetToEarliest = cmdline.ResetOffsets.With(cmdline.To.Set("earliest"))
)

// OrStartOver extends a remedy for a user who does not need the stored results.
func OrStartOver(first phrase.Phrase) phrase.Phrase {
	return phrase.Of("%s; to discard the stored results and start over, %s", first, cmdline.StartOver)
}

// Migrate returns the advice to migrate a pipeline that may be running.
func Migrate(flags ...cmdline.Flag) phrase.Phrase {
	return phrase.Of("stop the pipeline and %s", cmdline.Migrate.With(flags...).Run())
}

var (
	// Overflow is the remedy for an aggregate whose value does not fit its type.
	Overflow = phrase.Of("nothing of this batch was applied: filter out the values that are too large, then %s",
		phrase.Func(func(s phrase.Speller) string {
			if s.Language == phrase.SQL {
				return cmdline.Migrate.Run().Spell(s)
			}
			return s.Sprintf("keep the state's rows %s", cmdline.Migrate.With(cmdline.Accept).By())
		}))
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
func RereadTopic(p batch.Partition) cmdline.Command {
	return resetToEarliest.With(cmdline.Source.Set(p.Source), cmdline.Topic.Set(p.Topic))
}

// OtherTopic is the remedy for a position in a topic that has been replaced, by an empty one or by a mirror's copy.
func OtherTopic(p batch.Partition) phrase.Phrase {
	toEnds := cmdline.ResetOffsets.With(cmdline.To.Set("latest"), cmdline.Source.Set(p.Source))
	return phrase.Of("if the new topic has only new records, %s; a mirror's copy would then count twice, so if all its "+
		"records have been processed, %s, and otherwise see docs/guide/moving-kafka.md", RereadTopic(p).Run(), toEnds.Run())
}

// Reset returns the command that moves p, and no other partition, to an offset.
func Reset(p batch.Partition, offset int64) cmdline.Command {
	return cmdline.ResetOffsets.With(
		cmdline.To.Set(offset), cmdline.Source.Set(p.Source), cmdline.Topic.Set(p.Topic), cmdline.Partition.Set(p.Number))
}

// Truncated is the remedy for a partition that lost processed records. It advises to continue at offset. exact says
// that the partition is known to be unchanged below it.
func Truncated(p batch.Partition, offset int64, exact bool) phrase.Phrase {
	keep := phrase.Of("the topic lost records that were processed, for example in an unclean leader election: to keep "+
		"their results and continue, %s", Reset(p, offset).Run())
	if !exact && offset > 0 {
		keep = phrase.Of("%s; the cut may lie before offset %d, and this skips any new records between the two, "+
			"so pass the offset of the cut to %s if you know it", keep, offset, cmdline.To)
	}
	return phrase.Of("%s; to drop their results, %s", keep, StartOver)
}

// Truncation wraps the cause of an error whose remedy is Truncated. An emitter does not know which records have
// committed, so the runtime may have to replace that remedy.
type Truncation struct {
	Err    error
	Offset int64
	Exact  bool
}

func (t *Truncation) Error() string { return t.Err.Error() }
func (t *Truncation) Unwrap() error { return t.Err }

// At returns the error of a read of p at offset next.
func (t *Truncation) At(p batch.Partition, next int64) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeLogTruncated, "read", t, Truncated(p, t.Offset, t.Exact)).At(p, next)
}

var (
	// Late is the remedy for rows that arrive behind the watermark.
	Late = phrase.Of("if records can be this far out of order, raise %s; to add the rejected ones to the stored results, then %s",
		timeOption("lateness", "the lateness of EventTime"), Migrate(cmdline.RebuildAll))
	// CountLate continues the remedy for a late record that has stopped the pipeline. A watermark never decreases, so a
	// new setting comes too late for that record.
	CountLate = phrase.Of("the next run then puts this record into _rejected, and only a rebuild counts it: after that run, %s",
		Migrate(cmdline.RebuildAll))
	// CountLateVersion is CountLate for a version of a table with a history.
	CountLateVersion = phrase.Of("a silent table follows the watermark of the streams that look it up, so give them that "+
		"lateness too; the next run then accepts this version, and only a rebuild corrects the earlier lookups: after that run, %s",
		Migrate(cmdline.RebuildAll))
	// BeforeHistory is the remedy for an as-of lookup of a time whose versions the table no longer has.
	BeforeHistory = phrase.Of("to keep older versions from now on, raise the table's %s", phrase.Option("history").InGo("History"))
	// Future is the remedy for rows whose event time is too far ahead of the clock.
	Future = phrase.Of("if such times are right, raise %s", timeOption("future", "engine.FutureBound"))
	// RejectFuture is the remedy for future rows that take too much memory.
	RejectFuture = phrase.Of("set %s to 1h, which rejects the rows that are further ahead", timeOption("future", "engine.FutureBound"))
	// FewerOpenWindows is the remedy for a watermark that is behind by too many windows.
	FewerOpenWindows = phrase.Of("use longer windows; if the records are nearly in order of time, a short value of %s "+
		"closes their windows sooner", timeOption("lateness", "the lateness of EventTime"))
	// SilentSide is the remedy for a join that waits for a source without new records.
	SilentSide = phrase.Of("to go on without it while it is silent, set %s; records that it delivers afterwards may be late",
		timeOption("idle", "engine.IdleAfter"))
	// FutureStall is the remedy for a watermark that stands still because all new rows are too far ahead of the clock.
	FutureStall = phrase.Of("correct the event times or their time zone; if they are right, set %s to how far ahead they can be",
		timeOption("future", "engine.FutureBound"))
)

// SetLateness is the remedy for a record that is late by delay, if its source states no lateness.
func SetLateness(source, delay string) phrase.Phrase {
	return phrase.Of("state how far out of order the records of %s can be: set %s to %s or more, or to 0s to accept the loss",
		phrase.Source(source), timeOption("lateness", "the lateness of EventTime"), delay)
}

// SetIdle is the remedy for a record that is late because event time has moved on while its source was silent.
func SetIdle(source string) phrase.Phrase {
	return phrase.Of("event time has moved on while %s was silent: set %s to longer than it can pause, which accepts the "+
		"loss of records that come later still, such as this one", phrase.Source(source), timeOption("idle", "engine.IdleAfter"))
}

// timeOption names a setting of a source's event time.
func timeOption(name, inGo string) phrase.Phrase {
	return phrase.ByLanguage{SQL: "the table's option " + name, YAML: "the source's time." + name, Go: inGo}
}
