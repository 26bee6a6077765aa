// Package file reads batches from files: lines of text, JSON, or CSV, compressed or not.
//
// Every file is a partition, and a record's offset is its number in the file, from 0. A position includes a fingerprint
// of all bytes before it, so a file that has changed since it was processed causes an error rather than a different
// result. A file may grow at its end, and must not change in any other way. With Source.Rotate it may also be renamed,
// copied and truncated, or compressed.
//
// # Detection
//
// For CSV and JSON, what Format leaves open is detected from the beginning of each file. The result is part of the
// identity of the file's ranges, so a restart and a replay read the file the same way.
//
// # Order
//
// If a result depends on the order of the records, as a table does, waiting files are applied in the order of the listed
// paths. Within a path, counters and year-first dates go by value, rotated logs oldest first, and random names by
// modification time. Other names go in their own order, and stop the pipeline if the modification times disagree with it by
// more than a minute.
//
// # The last line
//
// A last line without a line end is a record in a compressed file, and in any file once Ends has been called, as a
// bounded run does. Otherwise the writer may not have finished it, and it waits for its line end. If a later file
// must be applied after it, it waits only until its file has been unchanged for five polls. If a line that was read as a
// record becomes longer, that is an error.
//
// # Changes and damage
//
// Appended lines and new files are noticed within milliseconds where the operating system reports them. Files and
// patterns are also polled every second. A new file becomes a partition; a compressed one does so when it has stopped
// growing. A damaged file stops the pipeline after all records before the damage have committed. Once the file is
// repaired, the next start resumes there.
//
// A file may be deleted once it has been read. The store keeps its position on disk, so it does not count twice if it
// returns.
//
// # Buckets
//
// The paths may be the URLs of a bucket, as in s3://shop/orders/*.jsonl?region=eu-west-1. Import the driver, such as
// connect/blob/s3. An object is complete when it appears, and stops the pipeline if it is replaced after it has been read.
// Its partition is named BUCKET/KEY. New objects are found by listing, every 5 seconds or at one request a second.
package file

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/change/plantext"
)

// Source reads files.
type Source struct {
	globs     []string
	format    Format
	content   emitter.Content
	columns   []string
	container Container   // the latest revision
	earlier   []Container // the revisions before it
	ordered   bool
	onArrival bool
	rotation  rotation

	isFinite         bool
	ignoresLog       bool
	ignoresLostLines bool
	tuning
}

// rotation says what a source does about rotated files.
type rotation uint8

const (
	refuseRotation rotation = iota // stop at a file that looks like a rotated one
	followRotation
	ignoreRotation // every new name is new content
)

// tuning holds the sizes that tests make smaller.
type tuning struct {
	poll    time.Duration // between two checks of files and patterns, and for each request of a bucket's listing
	notify  bool          // use the operating system's notifications between polls
	block   int           // bytes read at once
	record  int           // bytes of the largest record
	ahead   int64         // bytes read and not planned yet, of all files
	files   int           // files open at a time
	workers int           // goroutines that read
}

var defaults = tuning{
	poll:    time.Second,
	notify:  true,
	block:   256 << 10,
	record:  16 << 20,
	ahead:   64 << 20,
	files:   4,
	workers: 2,
}

// Paths returns a source of the named files. A name with *, ? or [ is a pattern as in filepath.Match; it may match
// files that come later, or none. Relative names are relative to the pipeline's directory. The source's partitions are
// named after the files, as they were given.
//
// A wildcard skips names that begin with a dot, and markers such as _temporary and _SUCCESS. A directory stands for all
// files below it, except under names that begin with a dot or an underscore. codec.JSON, codec.CSV and container.Rows
// read a field that a file lacks from a directory NAME=VALUE in its path.
func Paths(globs ...string) Source { return Source{globs: slices.Clone(globs), tuning: defaults} }

// WithFormat returns the source with explicit settings in place of detection. A file that was partly read keeps its
// dialect if the settings would change the records read so far.
func (s Source) WithFormat(f Format) Source {
	s.format = f
	return s
}

// WithColumns returns a source whose CSV columns have the given names. The files have no header line, unless
// Format.HeaderLine is set; the names then replace those of that line.
func (s Source) WithColumns(names ...string) Source {
	s.columns = slices.Clone(names)
	return s
}

// OrderByName returns a source that reads the files of all its paths as one sequence, in the order of their names.
// Numbers are compared by value, and rotated logs come oldest first. Only the current file then holds the watermark back.
// By default each file does. Records that are appended to an earlier file are read when they arrive.
func (s Source) OrderByName() Source {
	s.ordered = true
	s.onArrival = false
	return s
}

// OrderByArrival returns a source that applies each new file when it arrives, whatever its name. Files that wait together
// keep the default order, and their modification times decide where the names are unclear. By default, if a result
// depends on the order, such files stop the pipeline. So does a new file whose date or counter puts it before a file of the
// same path that has been read.
func (s Source) OrderByArrival() Source {
	s.ordered = false
	s.onArrival = true
	return s
}

// Rotate returns a source that follows log rotation if follow is true. If follow is false, the source treats every new
// file name as new content.
//
// If follow is true, files are recognized by their content, whatever their names have become, and each line is read
// once. Rotated files next to a log (app.log.1, app.log-20260131.gz) are found even if the paths do not match them.
// Each generation of a log is a partition with the log's name and the next number.
//
// Without a call to Rotate, a new file stops the pipeline if it repeats the records of a file that is gone, or of a
// file with a related name. So do the files of a job that has overwritten its directory.
func (s Source) Rotate(follow bool) Source {
	s.rotation = ignoreRotation
	if follow {
		s.rotation = followRotation
	}
	return s
}

// Follow returns a source that reads only the objects which exist at the first start, if follow is false. It then holds
// back no watermark once it has read them. That needs paths in a bucket. By default, new files are read as they appear.
func (s Source) Follow(follow bool) Source {
	s.isFinite = !follow
	return s
}

// IsFinite implements emitter.Finite.
func (s Source) IsFinite() bool { return s.isFinite }

// IgnoreLostLines returns a source that continues with a warning if a file disappears while its last line has no end, if
// a start finds that a partly read file is gone, or if the old file of a rotated log cannot be found. By default that stops
// the pipeline.
func (s Source) IgnoreLostLines() Source {
	s.ignoresLostLines = true
	return s
}

// IgnoreTableLog returns a source whose paths may select files within a table of Delta Lake, Hudi, Iceberg or Spark's
// streaming sink. It then also reads the files that the table has replaced or not committed. By default, such a path is
// refused.
func (s Source) IgnoreTableLog() Source {
	s.ignoresLog = true
	return s
}

// Container opens a binary file that holds records. header becomes batch.Chunk.Fields. next returns the following
// record, which is valid until the next call, or io.EOF. A *batch.Error is reported as it is. Any other error
// but an *fs.PathError means that the file is corrupt. The same file must always give the same header and records.
type Container func(r io.ReaderAt, size int64) (header []string, next func() ([]byte, error), err error)

// WithContainer returns a source whose files are read by c instead of being cut into lines. Like compressed files,
// they count as complete.
func (s Source) WithContainer(c Container) Source {
	s.container, s.earlier = c, nil
	return s
}

// WithRevision returns a source that reads new files with c, a later revision of its Container that may give other
// records. A file with a stored position keeps the revision that began to read it, so that it resumes and replays.
func (s Source) WithRevision(c Container) Source {
	s.earlier = append(slices.Clip(s.earlier), s.container)
	s.container = c
	return s
}

// Expect implements emitter.Detecting.
func (s Source) Expect(c emitter.Content) emitter.Source {
	s.content = c
	return s
}

// Describe names the files. It omits the other settings, because the ledger records how each range was read.
func (s Source) Describe() string {
	return plantext.Input{Before: "files ", Items: s.Inputs()}.String()
}

// Inputs lists the files. It omits the parameters of URLs, which may be secret.
func (s Source) Inputs() []string {
	inputs := slices.Clone(s.globs)
	for i, glob := range inputs {
		if bucket.IsURL(glob) {
			inputs[i] = bucket.Redacted(glob)
		}
	}
	return inputs
}

// Validate returns a *SettingError for the first invalid setting, or a *batch.Error for an invalid URL.
func (s Source) Validate() error {
	if _, err := s.selectObjects(); err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, name := range s.columns {
		if seen[name] && name != "" {
			return &SettingError{"columns", strings.Join(s.columns, ", "), "each name once"}
		}
		seen[name] = true
	}
	return s.format.Validate()
}

// Open returns an emitter of the files.
func (s Source) Open(id string, framing emitter.Framing, env emitter.Env) (emitter.Emitter, error) {
	if len(s.globs) == 0 {
		return nil, configuration(fmt.Errorf("source %s names no file", id), "give at least one path")
	}
	err := s.Validate()
	if _, isSetting := errors.AsType[*SettingError](err); isSetting {
		return nil, configuration(fmt.Errorf("source %s: %w", id, err), "correct the setting")
	}
	if err != nil {
		return nil, err
	}
	objects, _ := s.selectObjects() // Validate has checked it
	if objects != nil {
		s = s.ofObjects(objects)
		env.Dir = ""
	}
	for _, g := range s.globs {
		if err := checkPattern(g); err != nil {
			return nil, err
		}
	}
	if env.Logger == nil {
		env.Logger = hclog.NewNullLogger()
	}
	if env.Buffer > 0 { // each open file needs room for a few blocks
		s.ahead = min(s.ahead, max(env.Buffer, int64(2*s.files*s.block)))
	}
	e := newEmitter(id, s.reading(framing), env)
	if objects != nil {
		e.useBuckets(objects)
	}
	return e, nil
}

// reading is a source together with the framing of its records. It is immutable.
type reading struct {
	Source
	csv   bool
	sniff bool // compression is recognized by content
	guess bool // no pipeline names the columns yet, so title rows are recognized by shape

	tree     filetree.Tree
	inBucket bool
	shared   *sharedMemory
}

func (s Source) reading(framing emitter.Framing) *reading {
	r := &reading{Source: s, csv: framing == emitter.CSV && s.container == nil, tree: filetree.Disk, shared: new(sharedMemory)}
	r.sniff = r.detects() || s.rotation == followRotation
	return r
}

func (r *reading) detects() bool { return r.container == nil && (r.csv || r.content.JSON) }
