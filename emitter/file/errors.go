package file

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// damage reports that a file's content is corrupt, as opposed to a failure to read it.
type damage struct{ what string }

func (d *damage) Error() string { return d.what }

func isDamage(err error) bool {
	_, ok := errors.AsType[*damage](err)
	return ok
}

// changed reports that the beginning of a file is not what was read before.
type changed struct {
	at, now fingerprint // now has fewer bytes if the file is shorter
	tail    bool        // the last line was read as a record and has become longer
	revised bool        // the file was read with an earlier revision of its Container
}

// replaced reports that an object has another version than the one that was read.
type replaced struct{ was, now string }

func (r *replaced) Error() string {
	return fmt.Sprintf("the object has been replaced since it was read: its version was %s, and is now %s", r.was, r.now)
}

// misreadAdvice is added to the remedy for a changed file that an earlier release has read. That release may have
// fingerprinted records that it decoded wrongly, which looks the same as a change to the file.
var misreadAdvice = phrase.Of("if it is an unchanged Parquet file with LZ4 compression, the earlier release misread it "+
	"and its results are wrong; to compute them again, %s", cmdline.StartOver)

func (c *changed) Error() string {
	switch {
	case c.tail:
		return fmt.Sprintf("the last line was read as a record at byte %d, but that line has since been extended", c.at.bytes)
	case c.now.bytes < c.at.bytes:
		return fmt.Sprintf("%d bytes were read before, now the file holds %d", c.at.bytes, c.now.bytes)
	}
	return fmt.Sprintf("the first %d bytes differ from what was read before: their fingerprint was %016x, now it is %016x",
		c.at.bytes, c.at.sum, c.now.sum)
}

// displaced reports whether an error means that a path no longer holds the content that was read from it.
func displaced(err error) bool {
	ch, ok := errors.AsType[*changed](err)
	return ok && !ch.tail || errors.Is(err, fs.ErrNotExist)
}

// irregular is the error for a path that is not a regular file.
type irregular struct {
	path string
	mode fs.FileMode
}

func (e *irregular) Error() string {
	if e.mode.IsDir() {
		return e.path + " is a directory"
	}
	return fmt.Sprintf("%s is not a regular file (%s)", e.path, e.mode.Type())
}

func configuration(err error, advice string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "open", err, advice)
}

// misconfigured is like configuration, for advice that mentions a setting.
func misconfigured(err error, advice phrase.Phrase) error {
	return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "open", err, advice)
}

func unreplayable(err error, advice phrase.Phrase) *batch.Error {
	advice = phrase.Of("%s; or, if the batch has not committed, drop it %s", advice, cmdline.Abandon.By())
	return phrase.NewError(batch.Permanent, batch.CodeUnreplayable, "read", err, advice)
}

// malformed returns the error for invalid text that makes the rest of a file unreadable. line starts at 1, and is 0 if
// it is unknown.
func malformed(line int64, err error, advice phrase.Phrase) *batch.Error {
	e := phrase.NewError(batch.Permanent, batch.CodeBadRecord, "read", err, advice)
	e.Line = line
	return e
}

// located classifies an error of reading a partition's file, and adds the location.
func (l location) located(op string, p batch.Partition, record int64, err error) error {
	e, known := errors.AsType[*batch.Error](err)
	switch {
	case err == nil, known && e.Partition != batch.Partition{}:
		return err
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	case !known:
		e = l.classify(op, p, record, err)
	}
	e = e.At(p, record)
	e.File = l.name
	return e
}

func (l location) classify(op string, p batch.Partition, record int64, err error) *batch.Error {
	permanent := func(code batch.Code, err error, advice string) *batch.Error {
		return batch.NewError(batch.Permanent, code, op, err, advice)
	}
	if _, ok := errors.AsType[*replaced](err); ok {
		advice := phrase.Of("if it now holds only new records, read it from its start %s", remedy.RereadTopic(p).By())
		if record > 0 {
			advice = phrase.Of("%s; if it has the same records as before, keep the position %s", advice, remedy.Reset(p, record).By())
		}
		return phrase.NewError(batch.Permanent, batch.CodeFileChanged, op, err, remedy.OrStartOver(advice))
	}
	if ch, ok := errors.AsType[*changed](err); ok {
		advice := phrase.Of("put the file back as it was (it may have grown at its end); if it now holds only new records, "+
			"give it another name or read it from its start %s", remedy.RereadTopic(p).By())
		if ch.revised {
			advice = phrase.Of("%s; %s", advice, misreadAdvice)
		}
		if !ch.tail {
			advice = phrase.Of("if it is a rotated log, %s; otherwise %s", phrase.Set(rotateOn), advice)
		}
		return phrase.NewError(batch.Permanent, batch.CodeFileChanged, op, err, remedy.OrStartOver(advice))
	}
	if isDamage(err) {
		switch {
		case op == "open" && record > 0:
			err = fmt.Errorf("corrupt before record %d, where reading was to resume: %w", record, err)
		case record <= 0:
			err = fmt.Errorf("corrupt before its first record: %w", err)
		default:
			err = fmt.Errorf("corrupt after record %d: %w", record-1, err)
		}
		return phrase.NewError(batch.Permanent, batch.CodeFileDamaged, op, err,
			phrase.Of("replace the file with an intact copy and start again; reading resumes after the committed records; "+
				"to continue without the rest of the file, move it away, remove it from the source's paths if they name it, "+
				"and %s", phrase.Set(ignoreLostSetting)))
	}
	if _, ok := errors.AsType[*irregular](err); ok {
		return permanent(batch.CodeConfiguration, err, "name files, a directory that holds only data, or a pattern such as dir/*.csv")
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		advice := "put the file back, or remove it from the source's paths"
		if near, ok := nearest(l.path); ok {
			advice = fmt.Sprintf("did you mean %s? If not, %s", near, advice)
		}
		return permanent(batch.CodeFileMissing, fmt.Errorf("%s does not exist", l.path), advice)
	case errors.Is(err, fs.ErrPermission):
		return permanent(batch.CodeUnauthorized, err, "give this process permission to read it")
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, op, err, "")
}
