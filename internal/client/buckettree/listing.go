package buckettree

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// listing has the objects under some prefixes, by their paths in the tree.
type listing struct {
	prefixes []string
	objects  map[string]*bucketport.Info
	entries  map[string][]string // by directory: the paths of its objects and subdirectories
	requests int                 // an estimate of those that it has taken
	err      error               // the first transient failure of an addition
}

// objectsPerRequest is the size of a page of a listing in S3, Azure and Google Cloud Storage.
const objectsPerRequest = 1000

func newListing() *listing {
	return &listing{objects: map[string]*bucketport.Info{}, entries: map[string][]string{}}
}

// covers reports whether the listing has all objects whose paths begin with prefix.
func (l *listing) covers(prefix string) bool {
	return slices.ContainsFunc(l.prefixes, func(listed string) bool { return strings.HasPrefix(prefix, listed) })
}

// add adds the objects that a bucket has under a prefix. root is the bucket's directory.
func (l *listing) add(root, prefix string, objects []bucket.Object) error {
	l.prefixes = append(l.prefixes, prefix)
	l.requests += len(objects)/objectsPerRequest + 1
	for _, o := range objects {
		treePath := root + strings.TrimSuffix(path.Clean("/"+o.Key), "/")
		known := l.objects[treePath]
		switch {
		case strings.HasSuffix(o.Key, "/"): // consoles create such an object for an empty folder
			l.addDirectory(treePath)
		case o.Version == "":
			return misconfigured(fmt.Errorf("the bucket reports no ETag for %s, so a change of it would go unnoticed", treePath),
				"copy the files to a disk")
		case known == nil:
			l.objects[treePath] = &bucketport.Info{Object: o}
			l.addEntry(treePath)
		case known.Object.Key != o.Key:
			return misconfigured(fmt.Errorf("the keys %q and %q stand for the same file", known.Object.Key, o.Key), "rename one of them")
		}
	}
	return nil
}

func (l *listing) addDirectory(dir string) {
	if _, isKnown := l.entries[dir]; isKnown {
		return
	}
	l.entries[dir] = nil
	if strings.Contains(dir, "/") {
		l.addEntry(dir)
	}
}

func (l *listing) addEntry(treePath string) {
	parent := path.Dir(treePath)
	l.addDirectory(parent)
	l.entries[parent] = append(l.entries[parent], treePath)
}

// stat returns nil for an unknown path. Some stores list each directory as an empty object too.
func (l *listing) stat(treePath string) fs.FileInfo {
	object := l.objects[treePath]
	_, isDirectory := l.entries[treePath]
	switch {
	case object != nil && (object.Size() > 0 || !isDirectory):
		return object
	case isDirectory:
		return directory(treePath)
	}
	return nil
}

// readDir returns the entries of a directory in the order of their names.
func (l *listing) readDir(dir string) ([]fs.DirEntry, error) {
	var all []fs.DirEntry
	for _, treePath := range slices.Compact(slices.Sorted(slices.Values(l.entries[dir]))) {
		info := l.stat(treePath)
		if !info.IsDir() && len(l.entries[treePath]) > 0 {
			return nil, misconfigured(fmt.Errorf("%s is both an object and a directory", treePath), "name the objects with patterns")
		}
		all = append(all, fs.FileInfoToDirEntry(info))
	}
	return all, nil
}

// directory implements fs.FileInfo for a path.
type directory string

func (d directory) Name() string     { return path.Base(string(d)) }
func (directory) Size() int64        { return 0 }
func (directory) Mode() fs.FileMode  { return fs.ModeDir | 0o555 }
func (directory) ModTime() time.Time { return time.Time{} }
func (directory) IsDir() bool        { return true }
func (directory) Sys() any           { return nil }
