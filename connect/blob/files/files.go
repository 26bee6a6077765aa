// Package files treats a local directory as a bucket, for trials. Importing it registers the URLs file:///directory
// with package bucket. Nothing is synced to disk: for savepoints that survive a power loss, use a plain path instead.
package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/connect/blob/internal/store"
)

func init() {
	bucket.Register("file", func(ctx context.Context, u *url.URL) (bucket.Bucket, string, error) {
		b, err := store.Dialer(dial).OpenAs(ctx, u, "file://"+strings.TrimSuffix(u.Path, "/"))
		return b, "", err
	})
}

// sidecar is the suffix of the metadata files that gocloud.dev can write next to objects. They are not objects.
const sidecar = ".attrs"

const windows = os.PathSeparator == '\\'

// driver implements store.Driver. An object is a file below dir, and its key is the file's relative path.
type driver struct {
	dir  string
	mode fs.FileMode // of new directories
}

func dial(_ context.Context, u *url.URL) (store.Driver, error) {
	d := driver{mode: 0o777}
	create := true
	q := u.Query()
	for _, name := range slices.Sorted(maps.Keys(q)) {
		switch v := q.Get(name); name {
		case "create_dir":
			create = v != ""
		case "dir_file_mode":
			mode, err := strconv.ParseUint(cmp.Or(v, "0"), 0, 32)
			if err != nil {
				return nil, fmt.Errorf("invalid value for %q: %w", name, err)
			}
			d.mode = cmp.Or(fs.FileMode(mode), d.mode)
		case "metadata", "no_tmp_dir", "base_url", "secret_key_path": // gocloud.dev's; they do not affect objects
		default:
			return nil, fmt.Errorf("unknown query parameter %q", name)
		}
	}
	path := u.Path
	if u.Host == "." || windows { // file://./relative, file:///C:/absolute
		path = strings.TrimPrefix(path, "/")
	}
	var err error
	if d.dir, err = filepath.Abs(filepath.FromSlash(path)); err != nil {
		return nil, err
	}
	if create {
		return d, os.MkdirAll(d.dir, d.mode)
	}
	_, err = os.ReadDir(d.dir)
	return d, err
}

// path returns the file of a key.
func (d driver) path(key string) (string, error) {
	name := store.Escape(key, func(c rune, i int) bool {
		return c == '/' && (i == len(key)-1 || i > 0 && key[i-1] == '/') || windows && strings.ContainsRune(`\<>:"|?*`, c)
	})
	name = filepath.Clean(filepath.FromSlash(strings.TrimPrefix(name, "/")))
	if name == "." || !filepath.IsLocal(name) || strings.HasSuffix(name, sidecar) {
		return "", fs.ErrInvalid
	}
	return filepath.Join(d.dir, name), nil
}

func (d driver) List(ctx context.Context, q store.Query) (objects []bucket.Object, prefixes []string, err error) {
	if q.Probe { // dial has found the directory
		return nil, nil, ctx.Err()
	}
	// Start the walk in the directory that the prefix names. Symbolic links in the prefix are then followed, as they
	// are by Open and Create.
	start := "."
	if i := strings.LastIndexByte(q.Prefix, '/'); i > 0 {
		if dir, err := d.path(q.Prefix[:i]); err == nil {
			if rel, err := filepath.Rel(d.dir, dir); err == nil {
				start = filepath.ToSlash(rel)
			}
		}
	}
	err = fs.WalkDir(os.DirFS(d.dir), start, func(name string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrPermission) {
			return err
		}
		if err != nil || name == "." { // a directory that has been deleted holds no objects
			return ctx.Err()
		}
		key := store.Unescape(name)
		if e.IsDir() {
			key += "/"
			if strings.HasPrefix(key, q.Prefix) || strings.HasPrefix(q.Prefix, key) {
				return ctx.Err()
			}
			return fs.SkipDir
		}
		rest, ok := strings.CutPrefix(key, q.Prefix)
		if !ok || strings.HasSuffix(name, sidecar) {
			return nil
		}
		if folder, _, ok := strings.Cut(rest, q.Delimiter); ok && q.Delimiter != "" {
			prefixes = append(prefixes, q.Prefix+folder+q.Delimiter)
			return nil
		}
		info, err := os.Stat(filepath.Join(d.dir, name)) // unlike e.Info, it follows a link, as Open does
		if err != nil {
			return err
		}
		objects = append(objects, objectOf(key, info))
		return nil
	})
	return objects, prefixes, err
}

func objectOf(key string, info fs.FileInfo) bucket.Object {
	version := fmt.Sprintf("%d-%d", info.Size(), info.ModTime().UnixNano())
	return bucket.Object{Key: key, Size: info.Size(), Written: info.ModTime(), Version: version}
}

func (d driver) Open(_ context.Context, key string) (io.ReadCloser, error) { return d.open(key) }

// OpenRange implements store.RangeDriver.
func (d driver) OpenRange(_ context.Context, key string, offset, length int64) (io.ReadCloser, bucket.Object, error) {
	f, err := d.open(key)
	if err != nil {
		return nil, bucket.Object{}, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, bucket.Object{}, errors.Join(err, f.Close())
	}
	return section{io.NewSectionReader(f, offset, length), f}, objectOf(key, info), nil
}

// section is a part of an open file.
type section struct {
	io.Reader
	io.Closer
}

func (d driver) open(key string) (*os.File, error) {
	path, err := d.path(key)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return nil, fs.ErrNotExist
	}
	return os.Open(path)
}

func (d driver) Create(ctx context.Context, key string, r io.Reader) error {
	return d.write(ctx, key, r, false)
}

func (d driver) Copy(ctx context.Context, to, from string) error {
	r, err := d.Open(ctx, from)
	if err != nil {
		return err
	}
	defer r.Close()
	return d.write(ctx, to, r, true)
}

// write fills a temporary file and renames it, so that readers never see part of an object.
func (d driver) write(ctx context.Context, key string, r io.Reader, replace bool) error {
	path, err := d.path(key)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), d.mode); err != nil {
		return err
	}
	// os.CreateTemp would make the object readable by its owner only.
	f, err := os.OpenFile(fmt.Sprintf("%s.%x.tmp", path, rand.Uint64()), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // the file is gone after the rename
	_, err = io.Copy(f, r)
	if err := errors.Join(err, f.Close(), ctx.Err()); err != nil {
		return err
	}
	if _, err := os.Stat(path); err == nil && !replace {
		return fs.ErrExist
	}
	return os.Rename(f.Name(), path)
}

func (d driver) Delete(_ context.Context, key string) error {
	path, err := d.path(key)
	if err != nil {
		return err
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	return os.Remove(path + sidecar) // the caller ignores fs.ErrNotExist
}

func (driver) Cause(err error) store.Cause {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return store.NotFound
	case errors.Is(err, fs.ErrExist):
		return store.Exists
	case errors.Is(err, fs.ErrInvalid):
		return store.Invalid
	default:
		return store.Unknown
	}
}
