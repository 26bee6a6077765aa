// Package buckettree presents the objects of some buckets as a filetree.Tree, in which each bucket is a directory.
//
// A tree answers from its latest listing, so that finding files takes few requests however many directories there are.
// A path outside that listing, such as a table's log, is listed when it is first asked for.
package buckettree

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// Tree implements filetree.Tree. It has no files until Refresh has succeeded.
type Tree struct {
	ctx       context.Context // of all requests but those of Refresh
	selection Selection
	ahead     int64

	// refreshing is held during Refresh and Close. It is locked before mu.
	refreshing sync.Mutex

	mu      sync.Mutex // guards the fields below
	buckets map[string]rangedBucket
	listing *listing
	readErr error // see TakeReadErr
}

type rangedBucket interface {
	bucket.Bucket
	bucketport.Ranger
}

// New returns a tree whose open files each keep up to ahead bytes in memory. It does no I/O.
func New(ctx context.Context, s Selection, ahead int64) *Tree {
	return &Tree{ctx: ctx, selection: s, ahead: ahead, buckets: map[string]rangedBucket{}, listing: newListing()}
}

// Refresh lists the selected objects again. If it fails, the tree keeps its listing.
func (t *Tree) Refresh(ctx context.Context) error {
	t.refreshing.Lock()
	defer t.refreshing.Unlock()
	l := newListing()
	for _, dir := range t.selection.directories {
		l.addDirectory(dir)
	}
	for _, treePath := range t.selection.Paths {
		b, err := t.connect(ctx, treePath)
		if err != nil {
			return err
		}
		prefix, isCertain := t.selection.prefixOf(treePath)
		err = list(ctx, b, l, prefix)
		if err == nil && !isCertain && l.stat(treePath) == nil {
			err = list(ctx, b, l, treePath)
		}
		if err != nil {
			return err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.listing = l
	return nil
}

// connect returns the bucket of a selected path. The caller holds t.refreshing.
func (t *Tree) connect(ctx context.Context, treePath string) (rangedBucket, error) {
	root, _, _ := strings.Cut(treePath, "/")
	if b := t.buckets[root]; b != nil {
		return b, nil
	}
	// The credentials may be limited to the selected prefixes, whose listing shows whether they work.
	opened, _, err := bucket.Open(bucketport.With(ctx, bucketport.Options{Unchecked: true}), t.selection.urls[root])
	if err != nil {
		return nil, err
	}
	b, ok := opened.(rangedBucket)
	if !ok {
		cause := fmt.Errorf("the driver of %s cannot read a part of an object", opened)
		return nil, errors.Join(misconfigured(cause, "import the driver from connect/blob"), opened.Close())
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buckets[root] = b
	return b, nil
}

// list adds the objects under a prefix of the tree to a listing, unless it has them.
func list(ctx context.Context, b bucket.Bucket, l *listing, prefix string) error {
	if l.covers(prefix) {
		return nil
	}
	root, key, _ := strings.Cut(prefix, "/")
	objects, err := b.Objects(ctx, key)
	if err != nil {
		return err
	}
	return l.add(root, prefix, objects)
}

// listOnDemand adds a prefix outside the selection to the listing. A prefix that may not be listed counts as empty. The caller
// holds t.mu.
func (t *Tree) listOnDemand(prefix string) {
	root, _, isBelow := strings.Cut(prefix, "/")
	b := t.buckets[root]
	if b == nil || !isBelow || t.listing.err != nil {
		return
	}
	switch err := list(t.ctx, b, t.listing, prefix); {
	case err == nil:
	case batch.KindOf(err) == batch.Permanent, batch.CodeOf(err) == batch.CodeUnauthorized:
		_ = t.listing.add(root, prefix, nil) // only objects can fail
	default:
		t.listing.err = err
	}
}

// Err returns a transient failure of a request since the last Refresh. A path that seems to be missing may then exist.
func (t *Tree) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.listing.err
}

// Requests returns about how many requests the last Refresh and the later calls have sent, apart from those of open files.
func (t *Tree) Requests() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.listing.requests
}

// Stat implements filetree.Tree.
func (t *Tree) Stat(name string) (fs.FileInfo, error) {
	treePath := filepath.ToSlash(name)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.listing.stat(treePath) == nil {
		t.listOnDemand(treePath)
	}
	if info := t.listing.stat(treePath); info != nil {
		return info, nil
	}
	return nil, &fs.PathError{Op: "stat", Path: name, Err: cmp.Or(t.listing.err, fs.ErrNotExist)}
}

// Lstat implements filetree.Tree. A bucket has no links.
func (t *Tree) Lstat(name string) (fs.FileInfo, error) { return t.Stat(name) }

// ReadDir implements filetree.Tree. A directory that does not exist is empty.
func (t *Tree) ReadDir(name string) ([]fs.DirEntry, error) {
	treePath := filepath.ToSlash(name)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.listOnDemand(treePath + "/")
	return t.listing.readDir(treePath)
}

// Glob implements filetree.Tree for the selected patterns. It returns no directories.
func (t *Tree) Glob(pattern string) (names []string, _ error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for treePath := range t.listing.objects { // order: sorted below
		isMatch, err := path.Match(filepath.ToSlash(pattern), treePath)
		if err != nil {
			return nil, err
		}
		if isMatch {
			names = append(names, filepath.FromSlash(treePath))
		}
	}
	slices.Sort(names)
	return names, nil
}

// Open implements filetree.Tree. The file has the listed version of the object, or its reads fail.
func (t *Tree) Open(name string) (filetree.File, error) {
	info, err := t.Stat(name)
	if err != nil {
		return nil, err
	}
	object, ok := info.(*bucketport.Info)
	if !ok {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	root, _, _ := strings.Cut(filepath.ToSlash(name), "/")
	t.mu.Lock()
	defer t.mu.Unlock()
	return file{bucketport.NewReader(t.ctx, t.buckets[root], object.Object, t.ahead), t}, nil
}

// file is an open object that tells its tree of transient failures.
type file struct {
	*bucketport.Reader
	tree *Tree
}

func (f file) Read(p []byte) (int, error) {
	n, err := f.Reader.Read(p)
	return n, f.tree.noteRead(err)
}

func (f file) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.Reader.ReadAt(p, offset)
	return n, f.tree.noteRead(err)
}

// noteRead records the result of a read, and returns it.
func (t *Tree) noteRead(err error) error {
	if failure, ok := errors.AsType[*batch.Error](err); ok && batch.KindOf(failure) != batch.Permanent {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.readErr = err
	}
	return err
}

// TakeReadErr returns a transient failure of any open file since the previous call.
func (t *Tree) TakeReadErr() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.readErr
	t.readErr = nil
	return err
}

// ReadFile implements filetree.Tree.
func (t *Tree) ReadFile(name string) ([]byte, error) {
	f, err := t.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // nothing was written
	t.mu.Lock()
	t.listing.requests++
	t.mu.Unlock()
	return io.ReadAll(f)
}

// Close closes the buckets.
func (t *Tree) Close() error {
	t.refreshing.Lock()
	defer t.refreshing.Unlock()
	var errs []error
	for _, b := range t.buckets { // order: every bucket is closed
		errs = append(errs, b.Close())
	}
	return errors.Join(errs...)
}
