// Package ownoutput describes the topics and files that a pipeline writes, so that the patterns and directories of its
// sources can leave them out. Otherwise each output record would come back as input, without end.
package ownoutput

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// LoopWarning is logged for output that a source keeps reading, because its store has read it before.
const LoopWarning = "the source reads the pipeline's own output, so a record can count many times"

// FormerWarning is logged for the output of a sink that has been removed or redirected.
const FormerWarning = "the source leaves out the pipeline's former output"

// Set is the output of one pipeline. The zero value is empty.
type Set struct {
	Pipeline string
	// Journal is the name of the pipeline if it has a journal.
	Journal string
	Topics  []Topic
	Files   []Files
	// NotePattern, if set, is called by the Open of a source that reads topics by a pattern.
	NotePattern func(Pattern)
	// LeftOut names the topics that the source's pattern has left out in earlier runs. Their sinks may be gone.
	LeftOut []string
	// NoteLeftOut, if set, is called by the Open of a source for each topic that its pattern leaves out.
	NoteLeftOut func(topic string)
}

// Pattern reports whether a source would read the records that a sink routes to a topic other than its own.
type Pattern func(ctx context.Context, sink Topic, routed string) (bool, error)

// Topic is the topic of a Kafka sink.
type Topic struct {
	Sink    string
	Name    string
	Brokers []string
	// Identify returns the result of kafkaconn.IdentifyTopic at those brokers.
	Identify func(context.Context) (sinkport.TopicIdentity, error)
}

var journalSuffix = regexp.MustCompile(`^(journal|(slots|exchange)-\d+)$`)

// IsJournal reports whether a topic holds the pipeline's journal, or the slots or messages of its cluster.
func (s Set) IsJournal(topic string) bool {
	suffix, ok := strings.CutPrefix(topic, "tridentd."+s.Journal+".")
	return ok && s.Journal != "" && journalSuffix.MatchString(suffix)
}

// Files are the files of one sink. Other files in the same directory are not among them.
type Files struct {
	Dir string
	// Prefix begins the name of each file.
	Prefix string

	pipeline   string // set for a file sink
	isDatabase bool   // Prefix is the name of a SQLite file
}

// ProgressDir is the subdirectory in which each file sink has an entry PIPELINE.SINK.
const ProgressDir = ".tridentd"

// AllFiles returns s.Files, and the files that renamed or removed sinks have left in the directories of the current ones.
func (s Set) AllFiles() []Files {
	all := slices.Clone(s.Files)
	for _, f := range s.Files {
		if f.pipeline == "" {
			continue
		}
		entries, _ := os.ReadDir(filepath.Join(f.Dir, ProgressDir)) // it is missing until the first run
		for _, e := range entries {
			sink, isOurs := strings.CutPrefix(e.Name(), f.pipeline+".")
			if former := (Files{Dir: f.Dir, Prefix: sink, pipeline: f.pipeline}); isOurs && !slices.Contains(all, former) {
				all = append(all, former)
			}
		}
	}
	return all
}

// fileSuffix matches what a file sink appends to its name: the round, the txids and the extension.
var fileSuffix = regexp.MustCompile(`^(-r\d+)?(-\d{20}){1,2}\.`)

// FilesWith returns the output that includes the file at path, if any.
func (s Set) FilesWith(path string) (Files, bool) {
	i := slices.IndexFunc(s.Files, func(f Files) bool {
		suffix, ok := strings.CutPrefix(filepath.Base(path), f.Prefix)
		if f.isDatabase {
			return ok && slices.Contains([]string{"", "-wal", "-shm", "-journal"}, suffix) && isBelow(path, f.Dir)
		}
		return ok && fileSuffix.MatchString(suffix) && isBelow(path, f.Dir)
	})
	if i < 0 {
		return Files{}, false
	}
	return s.Files[i], true
}

// isBelow reports whether a file is in dir or one of its subdirectories, by whatever links either is reached.
func isBelow(file, dir string) bool {
	if strings.HasPrefix(file, filepath.Clean(dir)+string(filepath.Separator)) {
		return true
	}
	wanted, err := os.Stat(dir)
	if err != nil {
		return false
	}
	if target, err := filepath.EvalSymlinks(file); err == nil {
		file = target
	}
	for file != filepath.Dir(file) {
		file = filepath.Dir(file)
		if info, err := os.Stat(file); err == nil && os.SameFile(info, wanted) {
			return true
		}
	}
	return false
}

type contextKey struct{}

// NewContext passes a set to the Open, Survey or Check of a source, also through an application's wrapper around it.
func NewContext(ctx context.Context, s Set) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// FromContext returns the set that NewContext has added, or an empty one.
func FromContext(ctx context.Context) Set {
	s, _ := ctx.Value(contextKey{}).(Set)
	return s
}
