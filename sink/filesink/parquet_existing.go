package filesink

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/client/bucketport"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// This file lets package upgrade compare a sink's types with those of the Parquet files in its directory.

// minParquetBytes is the size of the two magic numbers and the length of the footer.
const minParquetBytes = 12

// ColumnTypes returns the type of each column in the sink's own files.
func (a abilities) ColumnTypes() (map[string]string, error) {
	types, _, err := a.sink.ownTypes()
	return types, err
}

// ExistingTypes returns the type of each column in one file of the sink's directory, and describes that file. It returns
// no types if the sink has published files of its own, or if another program has written the file. It needs no claim.
func (a abilities) ExistingTypes(ctx context.Context) (types map[string]string, file string, _ error) {
	s := a.sink
	s.mu.Lock()
	defer s.mu.Unlock()
	types, file, err := s.existingTypes(ctx)
	return types, file, s.failure("reading the types of the existing files", err)
}

func (s *Sink) ownTypes() (types map[string]string, creator string, _ error) {
	var empty bytes.Buffer
	format := s.cfg.Format.withoutColumns(s.cfg.PartitionBy)
	rows, err := newParquetRows(&empty, &format)
	if err != nil {
		return nil, "", err
	}
	if err := rows.end(); err != nil {
		return nil, "", err
	}
	types, creator = parquetrow.ColumnTypes(bytes.NewReader(empty.Bytes()), int64(empty.Len()))
	return types, creator, nil
}

func (s *Sink) existingTypes(ctx context.Context) (types map[string]string, file string, _ error) {
	if err := s.open(ctx); err != nil {
		return nil, "", err
	}
	last, err := s.journal.last(ctx)
	hasPublished := last.Txid > 0 && last.Entry > 0
	if err != nil || hasPublished {
		return nil, "", err
	}
	files, err := allFiles(ctx, s.place)
	files = publishedHere(files, s.cfg.Format.extension())
	files = slices.DeleteFunc(files, func(f bucket.Object) bool { return f.Size < minParquetBytes })
	if err != nil || len(files) == 0 {
		return nil, "", err
	}
	smallest := slices.MinFunc(files, func(a, b bucket.Object) int { return cmp.Compare(a.Size, b.Size) })
	parts := &fileParts{open: func(offset, length int64) (io.ReadCloser, error) {
		return openRange(ctx, s.place, smallest.Key, offset, length)
	}}
	types, creator := parquetrow.ColumnTypes(parts, smallest.Size)
	if parts.err != nil {
		return nil, "", parts.err
	}
	_, ours, err := s.ownTypes()
	if err != nil || creator != ours { // other programs describe the same types in other ways
		return nil, "", err
	}
	return types, fmt.Sprintf("%s, %s", s.place, smallest.Key), nil
}

// publishedHere keeps the files with an extension, except staged ones and those in a subdirectory that has its own sink.
func publishedHere(files []bucket.Object, extension string) []bucket.Object {
	excluded := map[string]bool{hiddenDir: true}
	for _, f := range files {
		if dir, _, found := strings.Cut(f.Key, "/"+hiddenDir+"/"); found {
			excluded[dir] = true
		}
	}
	return slices.DeleteFunc(files, func(f bucket.Object) bool {
		for dir := path.Dir(f.Key); dir != "." && dir != "/"; dir = path.Dir(dir) {
			if excluded[dir] {
				return true
			}
		}
		return path.Ext(f.Key) != extension
	})
}

// fileParts reads parts of a file. It keeps the first error, which tells an unreadable file from an invalid one.
type fileParts struct {
	open func(offset, length int64) (io.ReadCloser, error)
	err  error
}

// ReadAt implements io.ReaderAt.
func (f *fileParts) ReadAt(b []byte, offset int64) (int, error) {
	if offset < 0 || len(b) == 0 { // the length of the footer is invalid
		return 0, io.EOF
	}
	r, err := f.open(offset, int64(len(b)))
	if err != nil {
		f.err = cmp.Or(f.err, err)
		return 0, err
	}
	defer r.Close()
	n, err := io.ReadFull(r, b)
	f.err = cmp.Or(f.err, err)
	return n, err
}

// openRange returns a reader for at least length bytes of a file from an offset. If a bucket cannot read a part of an
// object, the bytes before the offset are downloaded and discarded.
func openRange(ctx context.Context, p place, name string, offset, length int64) (io.ReadCloser, error) {
	if o, isBucket := p.(*objects); isBucket {
		if ranger, ok := o.bucket.(bucketport.Ranger); ok {
			r, _, err := ranger.OpenRange(ctx, o.prefix+name, offset, length)
			if !errors.Is(err, errors.ErrUnsupported) {
				return r, err
			}
		}
	}
	r, err := p.open(ctx, name)
	if err != nil {
		return nil, err
	}
	if seeker, ok := r.(io.Seeker); ok {
		_, err = seeker.Seek(offset, io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, r, offset)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// allFiles lists the files of a place and of its subdirectories, with their relative names and sizes.
func allFiles(ctx context.Context, p place) (files []bucket.Object, err error) {
	switch p := p.(type) {
	case *objects:
		files, err = p.bucket.Objects(ctx, p.prefix)
		for i := range files {
			files[i].Key = strings.TrimPrefix(files[i].Key, p.prefix)
		}
	case local:
		err = fs.WalkDir(os.DirFS(string(p)), ".", func(name string, entry fs.DirEntry, err error) error {
			var info fs.FileInfo
			if err == nil {
				info, err = entry.Info()
			}
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // such as lost+found
				return nil
			}
			if err == nil && info.Mode().IsRegular() {
				files = append(files, bucket.Object{Key: name, Size: info.Size()})
			}
			return err
		})
	}
	return files, err
}
