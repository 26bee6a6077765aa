package catalogs

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"

	iceio "github.com/apache/iceberg-go/io"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// store holds the buckets and the credentials of one table.
type store struct {
	storage place
	reload  func(context.Context) error // loads the table again, because the catalog sends new credentials with it

	mu      sync.Mutex
	grants  grants
	buckets map[bucketID]bucket.Bucket
}

type bucketID struct {
	url, prefix string
	vended      bool
}

func newStore(storage place, reload func(context.Context) error) *store {
	return &store{storage: storage, reload: reload, buckets: map[bucketID]bucket.Bucket{}}
}

func (s *store) setGrants(g grants) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.grants = g
}

func (s *store) currentGrants() grants {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.grants
}

// find returns the bucket of a location and the key in it, or nil and the path of a local file.
func (s *store) find(ctx context.Context, location string) (bucket.Bucket, string, error) {
	p, err := parsePlace(location)
	if err != nil || p.driver == "" {
		return nil, p.key, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.grants.match(location)
	id := bucketID{p.bucketURL(g, s.storage), g.prefix, g.credentials(p) != bucketport.Credentials{}}
	if s.buckets[id] == nil {
		options := bucketport.Options{Unchecked: true} // credentials for a table need not permit listings
		if id.vended {
			options.Issuer = issuer{s, location, p}
		}
		b, _, err := bucket.Open(bucketport.With(ctx, options), id.url)
		if err != nil {
			return nil, "", err
		}
		s.buckets[id] = b
	}
	return s.buckets[id], p.key, nil
}

func (s *store) close() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.buckets { // order: irrelevant
		err = errors.Join(err, b.Close())
	}
	return err
}

func (s *store) fileSystem(ctx context.Context) (iceio.IO, error) { return files{ctx, s}, nil }

// files is the library's file system over directories and buckets.
type files struct {
	ctx   context.Context // the library's methods take none
	store *store
}

var (
	_ iceio.WriteFileIO = files{}
	_ iceio.ListableIO  = files{}
)

// Open implements iceio.IO.
func (f files) Open(location string) (iceio.File, error) {
	b, key, err := f.store.find(f.ctx, location)
	switch {
	case err != nil:
		return nil, err
	case b == nil:
		file, err := iceio.LocalFS{}.Open(key)
		return file, localFailure(err)
	}
	return openObject(f.ctx, b, key)
}

// Create implements iceio.WriteFileIO. The file is durable when Close returns.
func (f files) Create(location string) (iceio.FileWriter, error) {
	b, key, err := f.store.find(f.ctx, location)
	switch {
	case err != nil:
		return nil, err
	case b == nil:
		return createLocal(key)
	}
	return startUpload(f.ctx, b, key), nil
}

// WriteFile implements iceio.WriteFileIO.
func (f files) WriteFile(location string, content []byte) error {
	w, err := f.Create(location)
	if err != nil {
		return err
	}
	_, err = w.Write(content)
	return cmp.Or(w.Close(), err)
}

// Remove implements iceio.IO. A missing file is not an error.
func (f files) Remove(location string) error {
	b, key, err := f.store.find(f.ctx, location)
	switch {
	case err != nil:
		return err
	case b != nil:
		return b.Delete(f.ctx, key)
	}
	if err := os.Remove(key); !errors.Is(err, fs.ErrNotExist) {
		return localFailure(err)
	}
	return nil
}

// WalkDir implements iceio.ListableIO. It visits only files. Their locations begin with root as it is written.
func (f files) WalkDir(root string, visit fs.WalkDirFunc) error {
	root = strings.TrimSuffix(root, "/") + "/"
	b, prefix, err := f.store.find(f.ctx, root)
	if err != nil {
		return err
	}
	if b == nil {
		return fs.WalkDir(os.DirFS(prefix), ".", func(name string, entry fs.DirEntry, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return nil
			case err != nil || entry.IsDir():
				return localFailure(err)
			}
			return visit(root+name, entry, nil)
		})
	}
	objects, err := b.Objects(f.ctx, prefix)
	if err != nil {
		return err
	}
	for _, o := range objects {
		if err := visit(root+strings.TrimPrefix(o.Key, prefix), fs.FileInfoToDirEntry(bucketport.Info{Object: o}), nil); err != nil {
			return err
		}
	}
	return nil
}
