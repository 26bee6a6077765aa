package filesink

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/internal/base/platform"
)

// local is the path of a local directory.
type local string

func (l local) String() string { return "folder " + string(l) }

func (l local) path(name string) string { return filepath.Join(string(l), filepath.FromSlash(name)) }

func (l local) ready(_ context.Context, hidden string) error { return l.makeDirs(l.path(hidden)) }

// makeDirs durably creates the sink's directory and a subdirectory of it.
func (l local) makeDirs(inner string) error {
	if err := os.MkdirAll(inner, 0o777); err != nil { //nolint:gosec // the umask decides who may read
		return err
	}
	top := filepath.Dir(filepath.Clean(string(l)))
	for d := inner; ; d = filepath.Dir(d) {
		if err := platform.SyncDir(d); err != nil {
			return err
		}
		if d == top || d == filepath.Dir(d) {
			return nil
		}
	}
}

func (l local) names(_ context.Context, folder string) ([]string, error) {
	entries, err := os.ReadDir(l.path(folder)) // sorted
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var all []string
	for _, e := range entries {
		if !e.IsDir() {
			all = append(all, e.Name())
		}
	}
	return all, err
}

func (l local) open(_ context.Context, name string) (io.ReadCloser, error) {
	f, err := os.Open(l.path(name))
	if err != nil {
		return nil, err // avoid returning a nil *os.File in a non-nil interface
	}
	return f, nil
}

func (l local) has(_ context.Context, name string) (bool, error) {
	_, err := os.Lstat(l.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (l local) create(ctx context.Context, name, aside string, b []byte) error {
	if err := l.write(ctx, aside, func(w io.Writer) error { _, err := w.Write(b); return err }); err != nil {
		return err
	}
	err := os.Link(l.path(aside), l.path(name)) // fails if the name exists
	if errors.Is(err, fs.ErrNotExist) {         // its directory is missing
		if err = l.makeDirs(filepath.Dir(l.path(name))); err == nil {
			err = os.Link(l.path(aside), l.path(name))
		}
	}
	rerr := os.Remove(l.path(aside))
	if err == nil {
		err = rerr
	}
	if err != nil {
		return err
	}
	return platform.SyncDir(filepath.Dir(l.path(name)))
}

func (l local) write(_ context.Context, name string, content func(io.Writer) error) (err error) {
	f, err := os.OpenFile(l.path(name), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o666) //nolint:gosec // the umask decides who may read
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := content(f); err != nil {
		return err
	}
	return f.Sync()
}

func (l local) publish(_ context.Context, moves []move) (gone []move, err error) {
	touched := map[string]bool{}
	for _, m := range moves {
		from, to := l.path(m.from), l.path(m.to)
		if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
			gone = append(gone, m)
			// The process that renamed it may have died before the rename was durable.
			if err := platform.SyncDir(filepath.Dir(to)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			continue
		}
		dir := filepath.Dir(to)
		if !touched[dir] && dir != filepath.Clean(string(l)) {
			if err := l.makeDirs(dir); err != nil {
				return nil, err
			}
		}
		if err := os.Rename(from, to); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		touched[dir] = true
	}
	for _, dir := range slices.Sorted(maps.Keys(touched)) {
		if err := platform.SyncDir(dir); err != nil {
			return nil, err
		}
	}
	return gone, nil
}

func (l local) remove(_ context.Context, name string) error {
	if err := os.Remove(l.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (l local) close() error { return nil }
