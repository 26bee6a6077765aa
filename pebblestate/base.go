package pebblestate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

// A base is a snapshot of the database as of an earlier txid, inside the data directory. A replay starts from it once
// the ledger has been trimmed. Its SSTables are hard links to the database's, so it is quick to create and only costs
// the space of the SSTables that the database has replaced since. It is not a savepoint: it shares its files with the
// database, and is lost with it.
//
// It is stored in base/<txid>, and is valid only under that name. While it is being created or removed, the name ends
// in ".partial".

// BasesDir is the directory of the bases, in the data directory.
const BasesDir = "base"

const (
	basePartial     = ".partial"
	baseMaking      = "making" + basePartial
	baseInfoName    = "BASE"
	baseTxidDigits  = 20
	baseInfoVersion = 1
)

// Base describes a base snapshot, from which a replay can start.
type Base struct {
	Txid    batch.Txid
	Chain   uint64 // the ledger's chain at Txid
	Created time.Time
	Bytes   int64 // the size of its files, including those shared with the database
}

// baseInfo is the content of BASE: a line of JSON, and a line with the CRC-32C of that.
type baseInfo struct {
	Format   int        `json:"format"`
	Pipeline string     `json:"pipeline"`
	Txid     batch.Txid `json:"txid"`
	Chain    string     `json:"chain"`
	Created  time.Time  `json:"created"`
	Files    []baseFile `json:"files"` // sorted by path
}

// baseFile describes one file of a base. Sum is nil for SSTables. Each of their blocks has its own checksum, which
// every read verifies, and computing another would require reading the whole state.
type baseFile struct {
	Path string  `json:"path"` // relative to the base's directory, with slashes
	Size int64   `json:"size"`
	Sum  *uint32 `json:"crc32c,omitempty"`
}

func (i *baseInfo) base() Base {
	b := Base{Txid: i.Txid, Created: i.Created}
	b.Chain, _ = strconv.ParseUint(i.Chain, 16, 64) // checked by decodeBaseInfo
	for _, f := range i.Files {
		b.Bytes += f.Size
	}
	return b
}

func (i *baseInfo) encode() []byte {
	b, err := json.Marshal(i)
	if err != nil {
		panic(err) // its fields can always be encoded
	}
	return fmt.Appendf(b, "\n%08x\n", crc32.Checksum(b, castagnoli))
}

func decodeBaseInfo(b []byte) (i baseInfo, err error) {
	text, sum, ok := strings.Cut(string(b), "\n")
	if !ok || sum != fmt.Sprintf("%08x\n", crc32.Checksum([]byte(text), castagnoli)) {
		return i, errors.New("its checksum is wrong")
	}
	if err := json.Unmarshal([]byte(text), &i); err != nil {
		return i, err
	}
	if i.Format < 1 || i.Format > baseInfoVersion {
		return i, fmt.Errorf("it has version %d, this build knows up to %d", i.Format, baseInfoVersion)
	}
	if _, err := strconv.ParseUint(i.Chain, 16, 64); err != nil {
		return i, fmt.Errorf("its chain is %q", i.Chain)
	}
	for n, f := range i.Files {
		if !fs.ValidPath(f.Path) || f.Path == "." || f.Size < 0 || n > 0 && i.Files[n-1].Path >= f.Path {
			return i, fmt.Errorf("it lists a file %q of %d bytes", f.Path, f.Size)
		}
	}
	return i, nil
}

// isTable reports whether a file is an SSTable or a blob file. Pebble never modifies these after writing them.
func isTable(name string) bool {
	return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob")
}

func baseName(txid batch.Txid) string { return fmt.Sprintf("%0*d", baseTxidDigits, uint64(txid)) }

// BasePath returns the path of the base as of a txid, inside the data directory.
func BasePath(txid batch.Txid) string { return BasesDir + "/" + baseName(txid) }

// brokenBase returns the error for a corrupt base. The database itself is not affected.
func brokenBase(path string, err error) error {
	return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "base", fmt.Errorf("%s, in a base snapshot for replays, is damaged or missing: %w", path, oneLine{err}),
		"remove that snapshot's directory: the store itself is intact, and needs it only for replays")
}

func (db *DB) baseDir(name string) string {
	return db.opts.FS.PathJoin(db.opts.Dir, BasesDir, name)
}

// Bases lists the bases, the oldest first. A base whose description is unreadable is logged and skipped.
func (db *DB) Bases() ([]Base, error) {
	names, err := listDir(db.opts.FS, db.opts.FS.PathJoin(db.opts.Dir, BasesDir))
	if err != nil {
		return nil, err
	}
	var all []Base
	for _, name := range names {
		txid, err := strconv.ParseUint(name, 10, 64)
		if err != nil || len(name) != baseTxidDigits {
			continue
		}
		info, err := db.readBase(batch.Txid(txid))
		if err != nil {
			db.opts.Logger.Warn("a base of the ledger can't be used", "error", err)
			continue
		}
		all = append(all, info.base())
	}
	sorting.Sort(all, func(a, b Base) int { return cmp.Compare(a.Txid, b.Txid) })
	return all, nil
}

func (db *DB) readBase(txid batch.Txid) (info baseInfo, err error) {
	o := &db.opts
	path := o.FS.PathJoin(db.baseDir(baseName(txid)), baseInfoName)
	b, err := readFile(o.FS, path)
	if err != nil {
		return info, err
	}
	if info, err = decodeBaseInfo(b); err == nil && (info.Txid != txid || info.Pipeline != db.format.Pipeline) {
		err = fmt.Errorf("it is of pipeline %s as of txid %d", info.Pipeline, info.Txid)
	}
	if err != nil {
		return info, brokenBase(path, err)
	}
	return info, nil
}

// MakeBase creates a base as of the last committed batch, or returns the existing one. The time now is stored in the
// base's description, and has no other effect.
//
// Commits wait while the hard links are created, but not while SSTables are written or anything is read.
func (db *DB) MakeBase(ctx context.Context, now time.Time) (Base, error) {
	return db.makeBase(ctx, now, keepExisting, func() {})
}

// MakeBaseInSteps is MakeBase, and returns the base's txid and size. It calls begun once that txid is fixed, before it
// copies the rows of a cluster's slots. After an error, begun may not have been called.
func MakeBaseInSteps(ctx context.Context, db *DB, now time.Time, begun func()) (batch.Txid, int64, error) {
	b, err := db.makeBase(ctx, now, keepExisting, begun)
	return b.Txid, b.Bytes, err
}

// onExisting says what makeBase does if a base with the same txid already exists.
type onExisting bool

const (
	keepExisting    onExisting = false
	replaceExisting onExisting = true
)

func (db *DB) makeBase(ctx context.Context, now time.Time, existing onExisting, begun func()) (Base, error) {
	db.basing.Lock()
	defer db.basing.Unlock()
	if db.opts.ReadOnly {
		return Base{}, batch.NewError(batch.Permanent, batch.CodeInternal, "make a base", errors.New("the database was opened for reading"), "")
	}
	if err := db.sweepBases(); err != nil {
		return Base{}, err
	}
	making := db.baseDir(baseMaking)
	txid, err := db.checkpointTo(ctx, making, checkpointOptions{begun: begun})
	if err != nil {
		return Base{}, err
	}
	if info, err := db.readBase(txid); err == nil && existing == keepExisting {
		return info.base(), db.sweepBases()
	}
	info := baseInfo{Format: baseInfoVersion, Pipeline: db.format.Pipeline, Txid: txid, Created: now.UTC().Truncate(time.Second)}
	chain, err := db.chainAt(ctx, txid)
	if err != nil {
		return Base{}, err
	}
	info.Chain = fmt.Sprintf("%016x", chain)
	if info.Files, err = listBase(db.opts.FS, making); err != nil {
		return Base{}, err
	}
	if err := writeFile(db.opts.FS, making, baseInfoName, info.encode()); err != nil {
		return Base{}, err
	}
	whole := db.baseDir(baseName(txid))
	// A crash between the renames leaves no base of this txid. The next run makes one if replays need it.
	if err := db.opts.FS.Rename(whole, whole+basePartial); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Base{}, err
	}
	if err := db.opts.FS.Rename(making, whole); err != nil {
		return Base{}, err
	}
	if err := syncDir(db.opts.FS, db.opts.FS.PathJoin(db.opts.Dir, BasesDir)); err != nil {
		return Base{}, err
	}
	return info.base(), db.sweepBases()
}

// chainAt returns the ledger's chain at a txid, whose entry must not have been trimmed.
func (db *DB) chainAt(ctx context.Context, txid batch.Txid) (chain uint64, err error) {
	found := txid == 0
	for e, err := range db.Store().Entries(ctx, txid, txid) {
		if err != nil {
			return 0, err
		}
		chain, found = e.Chain, true
	}
	if !found {
		return 0, fmt.Errorf("the ledger has no entry of txid %d", txid)
	}
	return chain, nil
}

// listBase describes the files of a database that is not being written.
func listBase(fsys vfs.FS, dir string) ([]baseFile, error) {
	var files []baseFile
	for _, sub := range []string{"", dbName} {
		names, err := listDir(fsys, fsys.PathJoin(dir, sub))
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if sub == "" && name != formatName && name != floorName {
				continue
			}
			f := baseFile{Path: name}
			if sub != "" {
				f.Path = sub + "/" + name
			}
			path := fsys.PathJoin(dir, sub, name)
			if isTable(name) {
				st, err := fsys.Stat(path)
				if err != nil {
					return nil, err
				}
				f.Size = st.Size()
			} else {
				b, err := readFile(fsys, path)
				if err != nil {
					return nil, err
				}
				sum := crc32.Checksum(b, castagnoli)
				f.Size, f.Sum = int64(len(b)), &sum
			}
			files = append(files, f)
		}
	}
	sorting.Sort(files, func(a, b baseFile) int { return strings.Compare(a.Path, b.Path) })
	return files, nil
}

// RemoveBases removes the bases below a txid.
func (db *DB) RemoveBases(below batch.Txid) error {
	return db.removeBases(func(txid batch.Txid) bool { return txid < below })
}

func (db *DB) removeBases(unwanted func(batch.Txid) bool) error {
	db.basing.Lock()
	defer db.basing.Unlock()
	o := &db.opts
	dir := o.FS.PathJoin(o.Dir, BasesDir)
	names, err := listDir(o.FS, dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if txid, err := strconv.ParseUint(name, 10, 64); err != nil || !unwanted(batch.Txid(txid)) {
			continue
		}
		if err := o.FS.Rename(db.baseDir(name), db.baseDir(name+basePartial)); err != nil {
			return err
		}
	}
	return db.sweepBases()
}

// sweepBases removes the partial bases, whose creation or removal has not finished. REQUIRES: db.basing is held.
func (db *DB) sweepBases() error {
	o := &db.opts
	dir := o.FS.PathJoin(o.Dir, BasesDir)
	names, err := listDir(o.FS, dir)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, basePartial) })
	if len(names) == 0 {
		return nil
	}
	// The rename must be durable before any of the base's files is removed.
	if err := syncDir(o.FS, dir); err != nil {
		return err
	}
	for _, name := range names {
		if err := o.FS.RemoveAll(db.baseDir(name)); err != nil {
			return err
		}
	}
	return nil
}

// RestoreBase creates a separate data directory in dir, which must not exist, from the base as of txid. SSTables are
// hard-linked if dir is on the same device, and other files are copied. A base that has been modified fails with
// batch.CodeStoreDamaged.
func (db *DB) RestoreBase(ctx context.Context, txid batch.Txid, dir string) (Base, error) {
	info, err := db.readBase(txid)
	if err != nil {
		return Base{}, err
	}
	return info.base(), copyBase(ctx, db.opts.FS, db.baseDir(baseName(txid)), dir, &info)
}

// LinkBases adds the bases of the data directory from to the directory to, which is a checkpoint of it. Another process
// may have from open. If a base is removed meanwhile, the error wraps fs.ErrNotExist, and the work may be partly done.
func LinkBases(ctx context.Context, from, to string) error {
	fsys := vfs.Default
	names, err := listDir(fsys, fsys.PathJoin(from, BasesDir))
	if err != nil {
		return err
	}
	for _, name := range names {
		if len(name) != baseTxidDigits {
			continue
		}
		source, target := fsys.PathJoin(from, BasesDir, name), fsys.PathJoin(to, BasesDir, name)
		path := fsys.PathJoin(source, baseInfoName)
		b, err := readFile(fsys, path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		info, err := decodeBaseInfo(b)
		if err != nil {
			continue // Bases skips it too
		}
		if err := copyBase(ctx, fsys, source, target, &info); err != nil {
			return err
		}
		if err := writeFile(fsys, target, baseInfoName, b); err != nil {
			return err
		}
	}
	return nil
}

// copyBase verifies the files that info lists, and links or copies them into a new data directory.
func copyBase(ctx context.Context, fsys vfs.FS, from, to string, info *baseInfo) error {
	if err := makeDir(fsys, fsys.PathJoin(to, dbName)); err != nil {
		return err
	}
	if err := writeFile(fsys, to, creatingName, nil); err != nil {
		return err
	}
	var last []byte // FORMAT is written last, because it marks the database as complete
	for _, f := range info.Files {
		if err := ctx.Err(); err != nil {
			return context.Cause(ctx)
		}
		name := fsys.PathJoin(strings.Split(f.Path, "/")...)
		source, target := fsys.PathJoin(from, name), fsys.PathJoin(to, name)
		st, err := fsys.Stat(source)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return brokenBase(source, err)
		case err != nil:
			return err
		case st.Size() != f.Size:
			return brokenBase(source, fmt.Errorf("%d bytes, should be %d", st.Size(), f.Size))
		case f.Sum == nil:
			if err := vfs.LinkOrCopy(fsys, source, target); err != nil {
				return err
			}
			continue
		}
		b, err := readFile(fsys, source)
		switch {
		case err != nil:
			return err
		case crc32.Checksum(b, castagnoli) != *f.Sum:
			return brokenBase(source, errors.New("its checksum is wrong"))
		case f.Path == formatName:
			last = b
			continue
		}
		if err := writeFile(fsys, fsys.PathDir(target), fsys.PathBase(target), b); err != nil {
			return err
		}
	}
	if last == nil {
		return brokenBase(fsys.PathJoin(from, formatName), errors.New("it is missing"))
	}
	if err := writeFile(fsys, to, formatName, last); err != nil {
		return err
	}
	return errors.Join(fsys.Remove(fsys.PathJoin(to, creatingName)), syncDir(fsys, to))
}

// LinkStore copies a read-only database as it is to dir, without its bases. SSTables are hard-linked if possible.
func LinkStore(ctx context.Context, db *DB, dir string) error {
	o := &db.opts
	if !o.ReadOnly {
		return batch.NewError(batch.Permanent, batch.CodeInternal, "copy", errors.New("the database is open for writing"), "")
	}
	files, err := listBase(o.FS, o.Dir)
	if err != nil {
		return err
	}
	return copyBase(ctx, o.FS, o.Dir, dir, &baseInfo{Files: files})
}
