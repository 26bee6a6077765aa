// Package savepoint stores copies of pipelines' stores. A savepoint is a complete store (states, positions and ledger)
// as of one committed txid, with a checksum for each file. It is used only if all checksums match, and an interrupted
// copy is never mistaken for a savepoint.
//
// A Place holds savepoints in a directory or a bucket, at <place>/<pipeline>/<name>:
//
//	savepoint.json   the metadata (see Info), written last
//	store/           an offline data directory of the pipeline; in a bucket its name is longer
//
// A savepoint can therefore be copied unchanged between a directory and a bucket.
package savepoint

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/pebblestate"
)

// FormatVersion is the version of Info and of the layout.
const FormatVersion = 1

const (
	infoName  = "savepoint.json"
	storeName = "store"
	// partial is the suffix of a file or directory that is still being written or removed.
	partial = ".partial"
)

// Info describes a savepoint.
type Info struct {
	Format    int                       `json:"format"`
	Name      string                    `json:"name"`
	Pipeline  string                    `json:"pipeline"`
	Identity  string                    `json:"identity,omitempty"` // of the store: a pipeline may have several
	Made      Reason                    `json:"made,omitempty"`
	Txid      batch.Txid                `json:"txid"`
	Epoch     batch.Epoch               `json:"epoch"`
	Chain     string                    `json:"chain"` // the ledger's digest as of Txid, hexadecimal
	Created   time.Time                 `json:"created"`
	Committed time.Time                 `json:"committed,omitzero"` // the time of Txid
	Plan      string                    `json:"plan,omitempty"`     // hash of the plan that ran Txid, hexadecimal
	Build     string                    `json:"build,omitempty"`    // that ran Txid
	Bytes     int64                     `json:"bytes"`
	Positions []Position                `json:"positions,omitempty"` // the next offsets, in order of source, topic and partition
	States    []pebblestate.StateDigest `json:"states"`
	Store     string                    `json:"store,omitempty"` // the directory of the store's files; empty: store
	Files     []File                    `json:"files"`           // of the store, by path
}

// Reason says what a savepoint was made for.
type Reason string

// The reasons for a savepoint. A schedule removes only scheduled savepoints.
const (
	ByHand         Reason = "" // savepoints without a reason are also kept
	BySchedule     Reason = "schedule"
	ForMigration   Reason = "migration"
	schedulePrefix        = "schedule-"
	migratePrefix         = "migration-"
)

// Position is the committed position of one partition.
type Position struct {
	Source    string `json:"source"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Next      int64  `json:"next"`
}

// File is one file of a savepoint's store.
type File struct {
	Path   string `json:"path"` // relative to the store's directory, with slashes
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// store returns the directory of the store's files.
func (i *Info) store() string {
	if i.Store == "" {
		return storeName
	}
	return i.Store
}

var (
	namePattern  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,127}$`)
	storePattern = regexp.MustCompile(`^(store(-[0-9a-f]{1,32})?)?$`)
)

// CheckName checks that name is a valid savepoint name.
func CheckName(name string) error {
	if !namePattern.MatchString(name) || strings.HasSuffix(name, partial) {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "savepoint", fmt.Errorf("the name %q is invalid", name),
			"use at most 128 letters, digits, _, . and -; begin with a letter or a digit, and do not end in "+partial)
	}
	return nil
}

func refuse(op, remedy, format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "savepoint "+op, fmt.Errorf(format, args...), remedy)
}

func damagedFile(path string, err error) error {
	return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "savepoint", fmt.Errorf("%s: %w", path, err), "use another savepoint")
}

// Checkpoint copies a store to dir, which doesn't exist.
type Checkpoint func(ctx context.Context, dir string) error

// Create creates a savepoint and returns its description. It calls checkpoint to copy the store to a new subdirectory
// of the directory beside. That directory should be on the store's device, because batches wait during the copy. If
// name is empty, it is derived from the txid.
func (p Place) Create(ctx context.Context, name, beside string, now time.Time, checkpoint Checkpoint) (Info, error) {
	if name == "" {
		return p.create(ctx, ByHand, beside, now, checkpoint, func(info *Info) string { return fmt.Sprintf("txid-%012d", info.Txid) })
	}
	if err := CheckName(name); err != nil {
		return Info{}, err
	}
	if err := p.checkNameFree(ctx, name); err != nil {
		return Info{}, err
	}
	return p.create(ctx, ByHand, beside, now, checkpoint, func(*Info) string { return name })
}

// Scheduled is like Create, but marks the savepoint as scheduled, so that Expire may remove it.
func (p Place) Scheduled(ctx context.Context, beside string, now time.Time, checkpoint Checkpoint) (Info, error) {
	return p.create(ctx, BySchedule, beside, now, checkpoint, timed(schedulePrefix))
}

// BeforeMigration creates the savepoint that lets a migration be undone. db is the store about to be changed, and
// beside is a directory on its device. If the savepoint is on that device too, it shares the store's files by hard
// links.
func (p Place) BeforeMigration(ctx context.Context, db *pebblestate.DB, beside string, now time.Time) (Info, error) {
	return p.create(ctx, ForMigration, beside, now, func(ctx context.Context, dir string) error {
		_, err := db.Checkpoint(ctx, dir)
		return err
	}, timed(migratePrefix))
}

// timed returns a function that names a savepoint by its txid and time, so that one txid can have several savepoints.
func timed(prefix string) func(*Info) string {
	return func(info *Info) string {
		return fmt.Sprintf("%stxid-%012d-%s", prefix, info.Txid, info.Created.Format("20060102T150405.000Z"))
	}
}

func (p Place) create(ctx context.Context, made Reason, beside string, now time.Time, checkpoint Checkpoint, name func(*Info) string) (_ Info, err error) {
	tmp, remove, err := MakeCopies(beside)
	if err != nil {
		return Info{}, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	// The mark keeps retention from trimming the ledger entries that this savepoint will need. See InMaking.
	if err := mark(tmp, nil); err != nil {
		return Info{}, err
	}
	copied := filepath.Join(tmp, storeName)
	if err := checkpoint(ctx, copied); err != nil {
		return Info{}, err
	}
	if made != ForMigration { // batches wait for that one, and an earlier release may have to open it
		o := pebblestate.Options{Dir: copied, Pipeline: p.pipeline, CacheBytes: inspectCache, MemTableBytes: inspectCache}
		if err := pebblestate.Shrink(ctx, o); err != nil {
			return Info{}, err
		}
	}
	info, err := p.inspect(ctx, copied, func(info *Info) error {
		info.Made, info.Created = made, now.UTC().Truncate(time.Millisecond)
		info.Name = name(info)
		return errors.Join(mark(tmp, info), p.checkNameFree(ctx, info.Name))
	})
	if err != nil {
		return Info{}, err
	}
	if info.Files, err = sums(ctx, copied); err != nil {
		return Info{}, err
	}
	for _, f := range info.Files {
		info.Bytes += f.Size
	}
	return info, p.storage.put(ctx, info, copied)
}

// Expire removes the oldest scheduled savepoints of the store with that identity until keep remain, and returns their
// names. It also returns an error if a savepoint cannot be read or removed.
func (p Place) Expire(ctx context.Context, identity string, keep int) (gone []string, err error) {
	all, err := p.List(ctx)
	all = slices.DeleteFunc(all, func(i Info) bool { return i.Made != BySchedule || i.Identity != identity })
	for i := range max(0, len(all)-keep) {
		if rerr := p.Remove(ctx, all[i].Name); rerr != nil {
			err = errors.Join(err, rerr)
			continue
		}
		gone = append(gone, all[i].Name)
	}
	return gone, err
}

// inspectCache is the size of inspect's cache. It is small, because the store is read only once.
const inspectCache = 8 << 20

// inspect describes an offline store, except for its files. It calls known as soon as it has the txid and chain,
// because reading the states is slow.
func (p Place) inspect(ctx context.Context, dir string, known func(*Info) error) (Info, error) {
	info := Info{Format: FormatVersion, Pipeline: p.pipeline}
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: dir, Pipeline: p.pipeline, ReadOnly: true, CacheBytes: inspectCache})
	if err != nil {
		return info, err
	}
	return info, errors.Join(describe(ctx, db, &info, known), db.Close())
}

func describe(ctx context.Context, db *pebblestate.DB, info *Info, known func(*Info) error) error {
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return err
	}
	if info.Identity, err = db.Identity(ctx); err != nil {
		return err
	}
	info.Txid = snap.Txid
	info.Epoch = snap.Epoch
	info.Chain = fmt.Sprintf("%016x", snap.Chain)
	if err := known(info); err != nil {
		return err
	}
	for _, p := range snap.Positions {
		if p.Topic != "" {
			info.Positions = append(info.Positions, Position{p.Source, p.Topic, p.Number, p.Next})
		}
	}
	if snap.Txid > 0 {
		for e, err := range db.Store().Entries(ctx, snap.Txid, snap.Txid) {
			if err != nil {
				return err
			}
			info.Committed = e.Committed.UTC()
			info.Build = e.Build
			info.Plan = fmt.Sprintf("%016x", e.Plan)
		}
	}
	info.States, err = db.StateDigests(ctx)
	return err
}

// Names of files that belong to the process that has the store open, not to the store.
var transient = []string{"LOCK", "owner"}

// sums lists the files of a store with their checksums.
func sums(ctx context.Context, dir string) ([]File, error) {
	var files []File
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || slices.Contains(transient, d.Name()) {
			return err
		}
		rel, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		f, err := sumOf(ctx, path)
		f.Path = filepath.ToSlash(rel)
		files = append(files, f)
		return err
	})
	sorting.Sort(files, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	return files, err
}

func sumOf(ctx context.Context, path string) (File, error) {
	f, err := os.Open(path)
	if err != nil {
		return File{}, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	h := sha256.New()
	n, err := io.Copy(h, &reader{ctx, f})
	return File{Size: n, SHA256: hex.EncodeToString(h.Sum(nil))}, err
}

// reader is an io.Reader that fails once its context has ended.
type reader struct {
	ctx context.Context
	r   io.Reader
}

func (r *reader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, context.Cause(r.ctx)
	}
	return r.r.Read(p)
}

// decode reads savepoint.json and checks all that can be checked without the files.
func decode(b []byte) (Info, error) {
	var info Info
	if len(b) > maxInfo {
		return info, fmt.Errorf("it is larger than %d bytes", maxInfo)
	}
	if err := json.Unmarshal(b, &info); err != nil {
		return info, err
	}
	switch {
	case info.Format < 1 || info.Format > FormatVersion:
		return info, fmt.Errorf("format version %d; this build knows up to %d", info.Format, FormatVersion)
	case CheckName(info.Name) != nil || info.Pipeline == "" || len(info.Files) == 0:
		return info, errors.New("name, pipeline or files are missing")
	case !storePattern.MatchString(info.Store):
		return info, fmt.Errorf("invalid store directory %q", info.Store)
	}
	for i, f := range info.Files {
		sum, err := hex.DecodeString(f.SHA256)
		switch {
		case !filepath.IsLocal(filepath.FromSlash(f.Path)) || strings.Contains(f.Path, `\`):
			return info, fmt.Errorf("invalid file path %q", f.Path)
		case err != nil || len(sum) != sha256.Size || f.Size < 0:
			return info, fmt.Errorf("file %s: no checksum", f.Path)
		case i > 0 && info.Files[i-1].Path >= f.Path:
			return info, fmt.Errorf("file %s isn't in order", f.Path)
		}
	}
	return info, nil
}

// Verify reads a whole savepoint and checks its files and the states in them. A savepoint in a bucket is downloaded to
// a temporary directory first.
func (p Place) Verify(ctx context.Context, name string) (Info, error) {
	info, err := p.Load(ctx, name)
	if err != nil {
		return info, err
	}
	return info, p.withVerified(ctx, info, func(string) error { return nil })
}

// withVerified verifies a savepoint and passes a directory that holds its store to f, which must not change it.
func (p Place) withVerified(ctx context.Context, info Info, f func(dir string) error) (err error) {
	dir := p.storage.local(info)
	if dir != "" {
		if err := p.checkFileList(ctx, info); err != nil {
			return err
		}
		err = p.each(ctx, info, func(ctx context.Context, f File) error { return p.copyVerified(ctx, info, f, io.Discard) })
	} else {
		tmp, remove, terr := scratch.Make("", temporary)
		if terr != nil {
			return terr
		}
		defer func() { err = errors.Join(err, remove()) }()
		dir = filepath.Join(tmp, storeName)
		err = p.fetch(ctx, info, dir)
	}
	if err != nil {
		return err
	}
	if err := p.checkStore(ctx, info, dir, p.storage.path(info.Name, info.store())); err != nil {
		return err
	}
	return f(dir)
}

// checkStore returns an error if the store in dir differs from its description in info. Errors refer to the store as
// path.
func (p Place) checkStore(ctx context.Context, info Info, dir, path string) error {
	found, err := p.inspect(ctx, dir, func(*Info) error { return nil })
	if err != nil {
		return err
	}
	switch {
	case found.Txid != info.Txid || found.Chain != info.Chain || found.Epoch != info.Epoch:
		err = fmt.Errorf("it holds txid %d, chain %s, epoch %d, the savepoint is of txid %d, chain %s, epoch %d", found.Txid, found.Chain, found.Epoch, info.Txid, info.Chain, info.Epoch)
	case found.Identity != info.Identity:
		err = fmt.Errorf("it is a copy of the store %s, the savepoint is one of %s", found.Identity, info.Identity)
	case !slices.Equal(found.States, info.States):
		err = fmt.Errorf("it holds the states %v, the savepoint those of %v", found.States, info.States)
	case !slices.Equal(found.Positions, info.Positions):
		err = fmt.Errorf("it holds the positions %v, the savepoint those of %v", found.Positions, info.Positions)
	default:
		return nil
	}
	return damagedFile(path, err)
}

// checkFileList compares the names and sizes of the files in a savepoint's store with those that info lists.
func (p Place) checkFileList(ctx context.Context, info Info) error {
	files, err := p.storage.files(ctx, info)
	if err != nil {
		return err
	}
	bad := func(file, what string) error {
		return damagedFile(p.storage.path(info.Name, info.store()+"/"+file), errors.New(what))
	}
	for i, want := range info.Files {
		switch {
		case i >= len(files) || files[i].Path > want.Path:
			return bad(want.Path, "it is missing")
		case files[i].Path < want.Path:
			return bad(files[i].Path, "it doesn't belong here")
		case files[i].Size != want.Size:
			return bad(want.Path, fmt.Sprintf("%d bytes, should be %d", files[i].Size, want.Size))
		}
	}
	if n := len(info.Files); len(files) > n {
		return bad(files[n].Path, "it doesn't belong here")
	}
	return nil
}

// each calls f for every file of a savepoint, a few at once.
func (p Place) each(ctx context.Context, info Info, f func(ctx context.Context, f File) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelFiles)
	for _, file := range info.Files {
		g.Go(func() error { return f(ctx, file) })
	}
	return g.Wait()
}

// copyVerified copies a file of a savepoint to w and compares it with its checksum.
func (p Place) copyVerified(ctx context.Context, info Info, f File, w io.Writer) error {
	path := p.storage.path(info.Name, info.store()+"/"+f.Path)
	r, err := p.storage.open(ctx, info, f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return damagedFile(path, errors.New("it is missing"))
	}
	if err != nil {
		return err
	}
	defer r.Close()
	h := sha256.New()
	n, err := io.Copy(io.MultiWriter(h, w), &reader{ctx, r})
	if err != nil {
		return err
	}
	if got := hex.EncodeToString(h.Sum(nil)); n != f.Size || got != f.SHA256 {
		return damagedFile(path, fmt.Errorf("%d bytes with checksum %s, should be %d with %s", n, got, f.Size, f.SHA256))
	}
	return nil
}

// fetch copies a savepoint's store to a new directory. It does not use links, because a savepoint must not share a file
// that is opened for writing.
func (p Place) fetch(ctx context.Context, info Info, dir string) error {
	if err := p.checkFileList(ctx, info); err != nil {
		return err
	}
	if err := makeDir(dir); err != nil {
		return err
	}
	return p.each(ctx, info, func(ctx context.Context, f File) error {
		to := filepath.Join(dir, filepath.FromSlash(f.Path))
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		_, err := retry(ctx, firstWait, func() (struct{}, error) {
			return struct{}{}, writeFrom(to, func(w io.Writer) error { return p.copyVerified(ctx, info, f, w) })
		})
		return err
	})
}

// Restore copies a savepoint's store to dir, which must be missing or empty. It verifies the copy before renaming it to
// dir.
func (p Place) Restore(ctx context.Context, name, dir string) (Info, error) {
	info, err := p.Load(ctx, name)
	if err != nil {
		return info, err
	}
	switch entries, err := os.ReadDir(dir); {
	case err == nil && len(entries) > 0:
		return info, refuse("restore", "name another directory, or move it away", "%s isn't empty", dir)
	case err == nil:
		if err := os.Remove(dir); err != nil {
			return info, err
		}
	case !errors.Is(err, fs.ErrNotExist):
		return info, err
	}
	tmp := dir + partial
	if err := os.RemoveAll(tmp); err != nil {
		return info, err
	}
	err = p.fetch(ctx, info, tmp)
	if err == nil {
		err = p.checkStore(ctx, info, tmp, p.storage.path(info.Name, info.store()))
	}
	if err != nil {
		return info, errors.Join(err, os.RemoveAll(tmp))
	}
	if err := syncTree(tmp); err != nil {
		return info, err
	}
	if err := os.Rename(tmp, dir); err != nil {
		return info, err
	}
	return info, platform.SyncDir(filepath.Dir(dir))
}
