package file

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"unicode/utf8"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/filetree"
)

// headSize is the number of bytes by which compression and encoding are recognized.
const headSize = 16

// stream is an open file, decompressed.
type stream struct {
	r      io.Reader
	f      filetree.File
	info   os.FileInfo // as of opening
	head   []byte      // the first bytes, decompressed
	fields []string    // the header of a Container

	compression string // "" for none
	complete    bool   // the file is written as a whole, and does not grow line by line
	seekable    bool   // r delivers the bytes of f, which may change while it is open
	zr          *zstd.Decoder
	records     *containerReader
	text        *growingText // set by decode
}

func (s *stream) Read(p []byte) (int, error) { return s.r.Read(p) }

func (s *stream) close() error {
	if s.zr != nil {
		s.zr.Close()
	}
	if s.records != nil {
		s.records.close()
	}
	return s.f.Close()
}

// open opens a regular file at its beginning. A Container reads it in its latest revision.
func (r *reading) open(path string) (*stream, error) { return r.openRevision(path, len(r.earlier)) }

// openRevision is open with a given revision of the Container, if there is one.
func (r *reading) openRevision(path string, revision int) (_ *stream, err error) {
	container := r.container
	switch {
	case revision < len(r.earlier):
		container = r.earlier[revision]
	case revision > len(r.earlier) && container != nil:
		return nil, configuration(fmt.Errorf("the file was read with revision %d of its format, which this source lacks", revision),
			"use the source that read it, such as container.Paths, or reset the position of this file")
	}
	// Opening a pipe would block until it has a writer.
	if info, err := r.tree.Stat(path); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, &irregular{path: path, mode: info.Mode()}
	}
	f, err := r.tree.Open(path)
	if err != nil {
		return nil, err
	}
	s := &stream{r: f, f: f, seekable: !r.inBucket, complete: r.inBucket}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close())
		}
	}()
	if s.info, err = f.Stat(); err != nil {
		return nil, err
	}
	if container != nil {
		file := meteredFile{ReaderAt: f, memory: r.shared, isObject: r.inBucket, declared: r.content.Declared}
		s.records, err = openContainer(container, file, s.info.Size())
		s.r = s.records
		s.fields = s.records.header
		s.seekable = false
		s.complete = true
		return s, corrupt("", err)
	}
	s.head = make([]byte, headSize)
	n, err := f.ReadAt(s.head, 0)
	s.head = s.head[:n]
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return s, s.decompress(r.compressionOf(path, s.head), r.maxWindow())
}

// compressionOf returns the compression of a file with the given first bytes, or "".
func (r *reading) compressionOf(path string, head []byte) string {
	ext := filepath.Ext(path)
	switch {
	case r.format.Compression == "none":
		return ""
	case r.format.Compression != "":
		return r.format.Compression
	case !r.sniff && (ext == ".gz" || ext == ".zst"):
		return compressionByExtension[ext]
	case !r.sniff:
		return ""
	}
	starts := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
	switch {
	case starts("\x1f\x8b"):
		return "gzip"
	case starts("\x28\xb5\x2f\xfd"), len(head) >= 4 && head[0]&0xf0 == 0x50 && string(head[1:4]) == "\x2a\x4d\x18":
		return "zstd" // the second form is a skippable frame
	case starts("\x04\x22\x4d\x18"):
		return "lz4"
	case starts("BZh") && len(head) >= 10 && (string(head[4:10]) == "1AY&SY" || string(head[4:7]) == "\x17rE"):
		return "bzip2"
	case len(head) >= 4 && utf8.Valid(head[:4]) && bytes.IndexByte(head, 0) < 0:
		return "" // text, such as a download that a browser has decompressed without renaming it
	}
	return compressionByExtension[strings.ToLower(ext)]
}

var compressionByExtension = map[string]string{".gz": "gzip", ".zst": "zstd", ".bz2": "bzip2", ".lz4": "lz4"}

func (s *stream) decompress(compression string, maxWindow uint64) (err error) {
	if compression == "" {
		return nil
	}
	var r io.Reader = bufio.NewReaderSize(s.f, int(min(s.info.Size(), 64<<10)))
	switch compression {
	case "gzip":
		r, err = gzip.NewReader(r)
	case "zstd":
		// More goroutines for one file would only take cores from other files and from the pipeline.
		s.zr, err = zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		r = s.zr
	case "bzip2":
		r = bzip2.NewReader(r)
	case "lz4":
		r = lz4.NewReader(r)
	}
	if err != nil {
		return corrupt("compressed ", err)
	}
	s.compression = compression
	s.complete = true
	s.seekable = false
	d := &decompressor{r: r, maxWindow: maxWindow}
	n, _ := io.ReadFull(d, s.head[:headSize]) // the next read of d returns any error again
	s.head = s.head[:n]
	s.r = io.MultiReader(bytes.NewReader(s.head), d)
	return nil
}

// maxWindow returns the largest window of a zstd file, which its reader keeps in memory. The open files then take at most
// half of the process's limit. Without --long or --ultra, zstd uses at most 8 MiB.
func (r *reading) maxWindow() uint64 {
	files := int64(4)
	if r.inBucket {
		files = openObjects
	}
	return uint64(min(max(debug.SetMemoryLimit(-1)/2/files, 8<<20), zstd.MaxWindowSize))
}

// decompressor reports the errors of a decompressing reader as damage, and repeats the first error.
type decompressor struct {
	maxWindow uint64 // for a message
	r         io.Reader
	err       error
}

func (d *decompressor) Read(p []byte) (n int, _ error) {
	if d.err == nil {
		switch n, d.err = d.r.Read(p); {
		case errors.Is(d.err, zstd.ErrWindowSizeExceeded), errors.Is(d.err, zstd.ErrDecoderSizeExceeded):
			d.err = configuration(fmt.Errorf("the file needs a zstd window of more than %d MiB", d.maxWindow>>20),
				"compress it without --long and --ultra, or raise memory_limit; the window can be at most 512 MiB")
		case !errors.Is(d.err, io.EOF):
			d.err = corrupt("compressed ", d.err)
		}
	}
	return n, d.err
}

// corrupt turns the error of a parser of binary data into damage, unless it is an I/O error or already classified.
func corrupt(kind string, err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	if _, ok := errors.AsType[*fs.PathError](err); ok || err == nil {
		return err
	}
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return &damage{fmt.Sprintf("the file is cut off in the middle of its %sdata", kind)}
	}
	return &damage{fmt.Sprintf("the %sdata is corrupt: %v", kind, err)}
}
