package savepoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/private"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/pebblestate"
)

// Place is the location of one pipeline's savepoints: a directory, or a prefix in a bucket.
type Place struct {
	pipeline string
	storage  storage
}

// storage keeps the files of one pipeline's savepoints. A savepoint exists as long as its savepoint.json does, so that
// file is written last and removed first.
type storage interface {
	// scratch creates an empty directory in which to prepare a store for put. remove deletes the directory.
	scratch(name string) (dir string, remove func() error, err error)
	// put saves the store in dir as the savepoint that info describes, and may move dir. If two callers put the same
	// name concurrently, one fails. REQUIRES: the caller has checked that info.Name is free.
	put(ctx context.Context, info Info, dir string) error
	// names returns the names of the savepoints, sorted.
	names(ctx context.Context) ([]string, error)
	// load returns the content of savepoint.json, or errNone if the savepoint does not exist.
	load(ctx context.Context, name string) ([]byte, error)
	// files lists the files of a savepoint's store, sorted by path, without checksums.
	files(ctx context.Context, info Info) ([]File, error)
	open(ctx context.Context, info Info, path string) (io.ReadCloser, error)
	remove(ctx context.Context, name string) error
	// sweep removes partial savepoints that have not been written to since the given time.
	sweep(ctx context.Context, since time.Time) error
	// local returns the directory that holds a savepoint's store, or "" if the store is in a bucket.
	local(info Info) string
	// path returns the location of a savepoint's file for messages. If file is empty, it returns that of the savepoint.
	path(name, file string) string
	close() error
}

// errNone is the error that a storage returns for a savepoint that does not exist.
var errNone = errors.New("no such savepoint")

// At returns the location of a pipeline's savepoints under a directory.
func At(root, pipeline string) Place { return Place{pipeline, folderOf(root, pipeline)} }

// In returns the location of a pipeline's savepoints in a bucket, under prefix.
func In(b bucket.Bucket, prefix, pipeline string) Place {
	return Place{pipeline, newObjects(b, prefix, pipeline)}
}

// Open returns the location named by a directory path or a bucket URL, such as s3://name/prefix?region=eu-west-1. The
// URL's path is the prefix. It fails if the bucket does not exist or denies access. It closes a directory
// of savepoints to the other users of the machine.
func Open(ctx context.Context, where, pipeline string) (Place, error) {
	if !bucket.IsURL(where) {
		private.Close(folderOf(where, pipeline).dir)
		return At(where, pipeline), checkOutsideStore(where)
	}
	b, prefix, err := bucket.Open(ctx, where)
	if err != nil {
		return Place{}, err
	}
	o := newObjects(b, prefix, pipeline)
	if root := directoryOf(where); root != "" {
		o.dir = folderOf(root, pipeline).dir
		private.Close(o.dir)
	}
	return Place{pipeline, o}, nil
}

// directoryOf returns the directory of a file:// URL. It returns "" for other URLs, and for one that sets its own mode.
func directoryOf(where string) string {
	u, err := url.Parse(where)
	if err != nil || u.Scheme != "file" || u.Query().Has("dir_file_mode") || runtime.GOOS == "windows" {
		return ""
	}
	if u.Host == "." {
		return "." + u.Path
	}
	return u.Path
}

// checkOutsideStore rejects a directory inside a store's directory, where the savepoints would be lost with the store.
func checkOutsideStore(folder string) error {
	folder, err := filepath.Abs(folder)
	if err != nil {
		return err
	}
	for dir := folder; ; dir = filepath.Dir(dir) {
		if pebblestate.Exists(dir) {
			return refuse("open", "choose a directory outside it", "%s is inside a pipeline's data directory, %s", folder, dir)
		}
		if filepath.Dir(dir) == dir {
			return nil
		}
	}
}

// Close closes the connection to a bucket.
func (p Place) Close() error { return p.storage.close() }

// String returns the location for display.
func (p Place) String() string { return p.storage.path("", "") }

// checkNameFree fails if there is a savepoint of that name.
func (p Place) checkNameFree(ctx context.Context, name string) error {
	switch _, err := p.storage.load(ctx, name); {
	case err == nil:
		return errNameTaken(name)
	case !errors.Is(err, errNone):
		return err
	}
	return nil
}

func errNameTaken(name string) error {
	return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "savepoint write", fmt.Errorf("savepoint %s exists", name),
		phrase.Of("choose another name (%s), or remove it first", cmdline.Name))
}

// List describes the savepoints, oldest first. Unreadable ones are reported as errors, and the rest are still returned.
func (p Place) List(ctx context.Context) ([]Info, error) {
	names, err := p.storage.names(ctx)
	if err != nil {
		return nil, err
	}
	var all []Info
	for _, name := range names {
		info, lerr := p.load(ctx, name)
		switch {
		case errors.Is(lerr, errNone): // removed meanwhile
		case lerr != nil:
			err = errors.Join(err, lerr)
		default:
			all = append(all, info)
		}
	}
	sorting.Stable(all, func(a, b Info) int {
		if c := a.Created.Compare(b.Created); c != 0 {
			return c
		}
		return int(int64(a.Txid) - int64(b.Txid))
	})
	return all, err
}

// Load reads a savepoint's metadata.
func (p Place) Load(ctx context.Context, name string) (Info, error) {
	if err := CheckName(name); err != nil {
		return Info{}, err
	}
	info, err := p.load(ctx, name)
	if errors.Is(err, errNone) {
		return info, p.missing(ctx, name)
	}
	return info, err
}

func (p Place) load(ctx context.Context, name string) (Info, error) {
	b, err := p.storage.load(ctx, name)
	if err != nil {
		return Info{}, err
	}
	path := p.storage.path(name, infoName)
	info, err := decode(b)
	switch {
	case err != nil:
		return Info{}, damagedFile(path, err)
	case info.Name != name:
		return Info{}, damagedFile(path, fmt.Errorf("it is that of savepoint %s", info.Name))
	}
	return info, p.checkPipeline(info, path)
}

func (p Place) missing(ctx context.Context, name string) error {
	what := "there is none"
	if have, err := p.storage.names(ctx); err == nil && len(have) > 0 {
		what = "there is " + strings.Join(have, ", ")
	}
	return refuse("load", "name one that is there", "no savepoint %s in %s; %s", name, p, what)
}

func (p Place) checkPipeline(info Info, path string) error {
	if info.Pipeline != p.pipeline {
		return batch.NewError(batch.Permanent, batch.CodeStoreForeign, "savepoint", fmt.Errorf("%s belongs to pipeline %s, not to %s", path, info.Pipeline, p.pipeline), "name the right pipeline")
	}
	return nil
}

// Remove deletes a savepoint. It invalidates the savepoint before it deletes any data.
func (p Place) Remove(ctx context.Context, name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	err := p.storage.remove(ctx, name)
	if errors.Is(err, errNone) {
		return p.missing(ctx, name)
	}
	return err
}

// LeftBehind is how long a partial savepoint must go without writes to count as abandoned.
const LeftBehind = 24 * time.Hour

// Sweep removes the remains of interrupted creations and removals that have not been written to since the given time.
// That time should be longer ago than any savepoint takes to create.
func (p Place) Sweep(ctx context.Context, since time.Time) error { return p.storage.sweep(ctx, since) }
