package pebblestate

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
)

// FormatVersion is the version of the store's layout. docs/internals/format.md says which changes raise it.
const FormatVersion = 2

// The names in the data directory.
const (
	formatName   = "FORMAT"   // describes the database; exists only once its creation has finished
	creatingName = "CREATING" // exists while the database is being created
	lockName     = "LOCK"     // locked by the process that has the database open
	ownerName    = "owner"    // names the process that writes, for messages
	floorName    = "floor"    // a lower bound of the committed txid
	dbName       = "db"       // Pebble's files
)

// format is the content of FORMAT. The database holds a copy under keyFormat.
type format struct {
	Format   int       `json:"format"`
	Pipeline string    `json:"pipeline"`
	Shards   int       `json:"shards"`
	Created  time.Time `json:"created"`
	// Earlier is the highest id that a state had when the store left version 1. See Snapshot.Outdated.
	Earlier uint64 `json:"earlier,omitempty"`
}

// checkVersion refuses the store in dir if a later release has written it.
func (f format) checkVersion(dir string) error {
	if f.Format <= FormatVersion {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeStoreForeign, "open",
		fmt.Errorf("%s has format version %d, this build knows up to %d", dir, f.Format, FormatVersion),
		"use the newer build that wrote it, or a savepoint of the older format")
}

func (f format) encode() []byte {
	b, err := json.Marshal(f)
	if err != nil {
		panic(err) // its fields can always be encoded
	}
	return append(b, '\n')
}

func decodeFormat(b []byte) (f format, err error) {
	if err := json.Unmarshal(b, &f); err != nil {
		return f, err
	}
	if f.Format < 1 || f.Pipeline == "" || f.Shards < 1 || f.Shards > MaxShards {
		return f, fmt.Errorf("it holds %+v", f)
	}
	return f, nil
}

// owner identifies the process that has the database open for writing.
type owner struct {
	PID     int       `json:"pid"`
	Host    string    `json:"host"`
	Started time.Time `json:"started"`
}

func self() owner {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown host"
	}
	return owner{PID: os.Getpid(), Host: host, Started: time.Now().UTC()}
}

func readFile(fsys vfs.FS, path string) ([]byte, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(f)
	return b, errors.Join(err, f.Close())
}

// writeFile replaces a file atomically and durably. After a crash, the file has either its old or its new content.
func writeFile(fsys vfs.FS, dir, name string, b []byte) error {
	tmp := fsys.PathJoin(dir, name+".tmp")
	f, err := fsys.Create(tmp, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(slices.Clone(b)) // Write may change what it is given
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fsys.Rename(tmp, fsys.PathJoin(dir, name)); err != nil {
		return err
	}
	return syncDir(fsys, dir)
}

func syncDir(fsys vfs.FS, dir string) error {
	d, err := fsys.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// makeDir durably creates dir and any missing parents. It closes dir to other users.
func makeDir(fsys vfs.FS, dir string) error {
	var missing []string
	for d := dir; ; d = fsys.PathDir(d) {
		if _, err := fsys.Stat(d); err == nil || fsys.PathDir(d) == d {
			break
		}
		missing = append(missing, d)
	}
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	closeToOthers(fsys, dir)
	for _, d := range slices.Backward(missing) {
		if err := syncDir(fsys, fsys.PathDir(d)); err != nil {
			return err
		}
	}
	return nil
}

// listDir returns the names in dir; none if it doesn't exist.
func listDir(fsys vfs.FS, dir string) ([]string, error) {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	slices.Sort(names)
	return names, err
}

// floor stores, outside Pebble's files, a lower bound of the committed txid. A database below it has lost data, through
// a removed or truncated log or a truncated MANIFEST. Pebble alone would treat it as an older database.
//
// The file is overwritten in place after each commit's sync, without a sync of its own. It survives a process crash.
// After a machine crash it may hold an older txid, but never one higher than has been synced.
//
// If the file is removed, the next write recreates it. If it is replaced by another file, that goes unnoticed until the
// next start, which uses that file's bound.
type floor struct {
	fs   vfs.FS
	path string
	log  hclog.Logger
	f    vfs.File
	last floorMark
}

// floorMark is the file's content: txid and phase, and a checksum over both.
type floorMark struct {
	txid  batch.Txid
	phase phase
}

// phase records what the process was doing when it wrote the mark.
type phase byte

const (
	working phase = iota
	// closed means that the database was closed cleanly, so no file may end in a partial record.
	closed
	// opening means that Pebble was about to be opened for writing. It then flushes the logs, and removes them before
	// it creates a new one, so a missing log is not a sign of corruption.
	opening
)

const floorSize = 16

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (m floorMark) encode() []byte {
	b := make([]byte, floorSize)
	binary.BigEndian.PutUint64(b, uint64(m.txid))
	b[8] = byte(m.phase)
	binary.BigEndian.PutUint32(b[12:], crc32.Checksum(b[:12], castagnoli))
	return b
}

func decodeFloor(b []byte) (m floorMark, ok bool) {
	if len(b) != floorSize || crc32.Checksum(b[:12], castagnoli) != binary.BigEndian.Uint32(b[12:]) {
		return m, false
	}
	return floorMark{txid: batch.Txid(binary.BigEndian.Uint64(b)), phase: phase(b[8])}, true
}

// readFloor returns the mark in the floor file. If the file is missing or torn, it returns the zero mark, which sets no
// lower bound.
func readFloor(fsys vfs.FS, dir string) (floorMark, error) {
	b, err := readFile(fsys, fsys.PathJoin(dir, floorName))
	if errors.Is(err, fs.ErrNotExist) {
		return floorMark{}, nil
	}
	m, _ := decodeFloor(b)
	return m, err
}

// openFloor opens the file for the process that is about to open the database.
func openFloor(fsys vfs.FS, dir string, log hclog.Logger, txid batch.Txid) (*floor, error) {
	fl := &floor{fs: fsys, path: fsys.PathJoin(dir, floorName), log: log}
	var err error
	if fl.f, err = fsys.OpenReadWrite(fl.path, vfs.WriteCategoryUnspecified); err != nil {
		return nil, err
	}
	if err := fl.enter(opening, txid); err != nil {
		return nil, errors.Join(err, fl.f.Close())
	}
	return fl, nil
}

// enter durably records that phase p has begun.
func (fl *floor) enter(p phase, txid batch.Txid) error {
	if err := fl.write(floorMark{txid: txid, phase: p}); err != nil {
		return err
	}
	return fl.f.Sync()
}

func (fl *floor) write(m floorMark) error {
	fl.last = m
	if _, err := fl.fs.Stat(fl.path); errors.Is(err, fs.ErrNotExist) {
		fl.log.Warn("a file of the data directory was removed and has been recreated", "file", fl.path)
		f, err := fl.fs.OpenReadWrite(fl.path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		if err := fl.f.Close(); err != nil {
			fl.log.Warn("closing a removed file", "file", fl.path, "error", err)
		}
		fl.f = f
	}
	_, err := fl.f.WriteAt(m.encode(), 0)
	return err
}

// close closes the file. If clean is true, it first records that the database was closed cleanly.
func (fl *floor) close(clean bool) error {
	var err error
	if clean {
		err = fl.enter(closed, fl.last.txid)
	}
	return errors.Join(err, fl.f.Close())
}
