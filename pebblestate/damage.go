package pebblestate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// ErrUnknownOutcome is wrapped by the error of a write that may or may not be present when the database is reopened.
// The handle is then unusable: close it, reopen the database and read the txid.
var ErrUnknownOutcome = errors.New("the outcome of the write is unknown")

// ErrNotExist is wrapped by the error of opening a database that was never created.
var ErrNotExist = errors.New("there is no database")

// ErrClosed is returned by any operation on a closed database.
var ErrClosed = errors.New("the database is closed")

const remedyFull = "free space on the device and start again: no committed batch is lost"

func damaged(path string, err error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "open",
		&damage{fmt.Errorf("%s is damaged or missing: %w", path, oneLine{err}), path}, remedy.Restore)
}

// damage is the cause of an error about a corrupt file or directory. A replay, which has two stores, needs its path.
type damage struct {
	error
	path string
}

func (e *damage) Unwrap() error       { return e.error }
func (e *damage) CorruptPath() string { return e.path }

// oneLine leaves out the details that Pebble's errors carry on further lines.
type oneLine struct{ error }

func (e oneLine) Error() string {
	text, _, _ := strings.Cut(e.error.Error(), "\n")
	return text
}

func (e oneLine) Unwrap() error { return e.error }

// undecodable returns the error for a record that Pebble returned intact but that does not decode.
func (db *DB) undecodable(what string, err error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "read",
		&damage{fmt.Errorf("%s in %s: %w", what, db.pebbleDir(), err), db.pebbleDir()}, remedy.Restore)
}

func (db *DB) pebbleDir() string { return db.opts.FS.PathJoin(db.opts.Dir, dbName) }

// damagedBy returns the error for a file that Pebble found corrupt. If path is empty, it is derived from err.
func (db *DB) damagedBy(path string, err error) error {
	if path == "" {
		path = fileIn(db.pebbleDir(), db.opts.FS, err)
	}
	e := func() *batch.Error {
		target := &batch.Error{}
		_ = errors.As(damaged(path, err), &target)
		return target
	}()
	e.Op = "read"
	return e
}

// failedRead classifies an error that Pebble returned for a read. It returns nil for nil.
func (db *DB) failedRead(err error) error {
	switch _, hasCode := errors.AsType[*batch.Error](err); {
	case err == nil || hasCode:
		return err
	case pebble.IsCorruptionError(err) || errors.Is(err, fs.ErrNotExist):
		return db.damagedBy("", err)
	}
	return fmt.Errorf("reading %s: %w", db.pebbleDir(), err)
}

// also joins err with an error from the cleanup after it. If cleanup is nil, it returns err unchanged.
func also(err, cleanup error) error {
	if cleanup == nil {
		return err
	}
	return errors.Join(err, cleanup)
}

// closed closes an iterator. It returns err if that is not nil, and otherwise the iterator's error.
func (db *DB) closed(it io.Closer, err error) error {
	e := db.failedRead(it.Close())
	if err == nil {
		err = e
	}
	return err
}

// openError classifies an error from opening an existing database. An unrecognized error counts as corruption.
func openError(dir string, fsys vfs.FS, err error) error {
	var e *batch.Error
	switch {
	case errors.As(err, &e):
		return err
	case platform.IsDiskFull(err):
		return batch.NewError(batch.Permanent, batch.CodeStoreFull, "open", err, remedyFull)
	case errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS):
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "open", err, "give the process access to "+dir)
	case errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM):
		return batch.NewError(batch.Transient, batch.CodeUnavailable, "open", err, "raise the limits of the process")
	}
	return damaged(fileIn(dir, fsys, err), err)
}

var (
	reFile  = regexp.MustCompile(`\d{6,}\.(sst|log|blob)|MANIFEST-\d{6,}|OPTIONS-\d{6,}|marker\.[a-z-]+\.\d+[^\s"]*`)
	reTable = regexp.MustCompile(`(?:L\d:|file) (\d{6,})`)
	reWAL   = regexp.MustCompile(`(?i)\bwal (\d+)`)
)

// fileIn returns the path of the file that a Pebble error mentions, or dir if it mentions none.
func fileIn(dir string, fsys vfs.FS, err error) string {
	text := fmt.Sprintf("%+v", err) // the details name the log that was being replayed
	var number int
	switch {
	case errors.Is(err, pebble.ErrDBDoesNotExist):
		return fsys.PathJoin(dir, "marker.manifest.*")
	case errors.Is(err, pebble.ErrDBNotPristine):
		return fsys.PathJoin(dir, "marker.format-version.*")
	}
	if m := reFile.FindString(err.Error()); m != "" {
		return fsys.PathJoin(dir, m)
	}
	if m := reTable.FindStringSubmatch(err.Error()); m != nil {
		return fsys.PathJoin(dir, m[1]+".sst")
	}
	if m := reWAL.FindStringSubmatch(text); m != nil {
		if _, err := fmt.Sscan(m[1], &number); err == nil {
			return fsys.PathJoin(dir, fmt.Sprintf("%06d.log", number))
		}
	}
	return dir
}

// manifest is the result of checking the MANIFEST before Pebble reads it. Pebble treats the first corrupt record as the
// end of the file, and then deletes all files that only the later records name.
type manifest struct {
	path string
	torn bool // the last record is corrupt, which a crash can cause
}

// checkFiles detects a missing log and a corrupt MANIFEST, which Pebble would not notice. It must succeed before Pebble
// opens the database for writing.
func checkFiles(fsys vfs.FS, dir string, mark floorMark) (m manifest, err error) {
	names, err := listDir(fsys, dir)
	if err != nil {
		return m, err
	}
	logs := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasSuffix(n, ".log") })
	// Except while it is opening, Pebble creates a new log before it removes the old one, so one must exist.
	if len(logs) == 0 && mark.phase != opening {
		return m, damaged(fsys.PathJoin(dir, "*.log"), errors.New("there is no write-ahead log"))
	}
	desc, err := pebble.Peek(dir, fsys)
	if err != nil {
		return m, openError(dir, fsys, err)
	}
	if !desc.Exists {
		return m, openError(dir, fsys, pebble.ErrDBDoesNotExist)
	}
	m.path = desc.ManifestFilename
	b, err := readFile(fsys, m.path)
	if err != nil {
		return m, damaged(m.path, err)
	}
	good, more := scanRecords(b)
	switch {
	case good == len(b):
	case good == 0:
		return m, damaged(m.path, errors.New("its first record is broken"))
	case more:
		return m, damaged(m.path, fmt.Errorf("the record at byte %d is broken, and intact ones follow", good))
	case mark.phase == closed:
		return m, damaged(m.path, fmt.Errorf("the record at byte %d is broken, although the database was closed cleanly", good))
	default:
		m.torn = true
	}
	return m, nil
}

// A MANIFEST consists of blocks of 32 KiB, which hold chunks. The header of a chunk is [checksum 4][length 2][type 1],
// in little endian. Type 1 is a whole record, and types 2, 3 and 4 are its first, middle and last piece. The end of a
// block is padded with zeros if it is too short for a header.
const (
	recordBlock  = 32 << 10
	recordHeader = 7
	recordFirst  = 2
)

// scanRecords returns the length of the valid chunks at the start of b, and whether another record begins after the
// first invalid one. Pebble syncs each record before it writes the next, so a crash can corrupt only the last record.
func scanRecords(b []byte) (good int, more bool) {
	for good < len(b) {
		if left := recordBlock - good%recordBlock; left < recordHeader {
			good = min(good+left, len(b))
			continue
		}
		n := chunkAt(b, good)
		if n == 0 {
			break
		}
		good += n
	}
	if good < len(b) && !slices.ContainsFunc(b[good:], func(c byte) bool { return c != 0 }) {
		return len(b), false // space that was allocated ahead
	}
	for i := good + 1; i < len(b); i++ {
		if chunkAt(b, i) > 0 && b[i+6] <= recordFirst {
			return good, true
		}
	}
	return good, false
}

// chunkAt returns the size of the valid chunk that starts at b[i], or 0 if there is none.
func chunkAt(b []byte, i int) int {
	left := min(len(b)-i, recordBlock-i%recordBlock)
	if left < recordHeader {
		return 0
	}
	typ, n := b[i+6], recordHeader+int(binary.LittleEndian.Uint16(b[i+4:]))
	if typ < 1 || typ > 4 || n > left {
		return 0
	}
	sum := crc32.Checksum(b[i+6:i+n], castagnoli)
	sum = sum>>15 | sum<<17
	if sum+0xa282ead8 != binary.LittleEndian.Uint32(b[i:]) {
		return 0
	}
	return n
}
