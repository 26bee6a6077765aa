package container

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"reflect"

	"github.com/parquet-go/parquet-go/format"
)

const (
	// maxPage bounds a page, compressed or not. Writers aim for 1 MiB, and DuckDB for 100 MiB.
	maxPage = 512 << 20
	// maxPageHeader bounds the header of a page, whose statistics may hold whole values.
	maxPageHeader = 4 * maxRow
)

// budget counts the memory that a file makes its reader allocate. Buffers are reused and never shrink.
type budget struct {
	used, limit int64
	source      meter // nil if the file is not read for a source
}

// meter is implemented by the files of a file.Source, which applies the limit to all its open files together.
type meter interface {
	Reserve(bytes, limit int64) error
}

func newBudget(r io.ReaderAt, limit int64) budget {
	source, _ := r.(meter)
	return budget{limit: limit, source: source}
}

// share counts memory against the limit of the whole source, but not against that of the file.
func (b *budget) share(bytes int64) error {
	if b.source == nil {
		return nil
	}
	return b.source.Reserve(bytes, b.limit)
}

func (b *budget) reserve(bytes int64) error {
	b.used += bytes
	if b.used > b.limit {
		return unsupported(
			fmt.Sprintf("the metadata of the Parquet file and one page of each column need more than %d MiB", b.limit>>20),
			"write the file with smaller pages or row groups, or raise memory_limit")
	}
	return b.share(bytes)
}

// grow returns a slice of n elements with unspecified values. It reuses buf if that is large enough.
func grow[T any](b *budget, buf []T, n int64) ([]T, error) {
	if n <= int64(cap(buf)) {
		return buf[:n], nil
	}
	if err := b.reserve((n - int64(cap(buf))) * int64(reflect.TypeFor[T]().Size())); err != nil {
		return nil, err
	}
	return make([]T, n), nil
}

// pageSource reads the pages of a file for all its columns.
type pageSource struct {
	r      io.ReaderAt
	size   int64
	memory budget
	codecs codecs

	header, compressed []byte

	isRemote bool
	window   *window // of the column whose page is being read from a remote file; nil while the footer is read
}

func (s *pageSource) readAt(buf []byte, offset int64) error {
	if offset < 0 || offset > s.size-int64(len(buf)) {
		return errParquetTruncated
	}
	if s.window != nil {
		return s.window.readAt(s, buf, offset)
	}
	return s.readFile(buf, offset)
}

func (s *pageSource) readFile(buf []byte, offset int64) error {
	switch n, err := s.r.ReadAt(buf, offset); {
	case n == len(buf):
		return nil
	case errors.Is(err, io.EOF):
		return errParquetTruncated
	default:
		return err
	}
}

// readHeader reads the page header at an offset into h, and returns the offset of the page's content.
func (s *pageSource) readHeader(offset int64, h *format.PageHeader) (content int64, err error) {
	if offset < int64(len(parquetMagic)) || offset >= s.size {
		return 0, fmt.Errorf("a page is at byte %d of a file of %d bytes", offset, s.size)
	}
	most := min(s.size-offset, maxPageHeader)
	for window := int64(1 << 10); ; window *= 4 { // the size of a header is not stored
		if s.header, err = grow(&s.memory, s.header, min(window, most)); err != nil {
			return 0, err
		}
		if err := s.readAt(s.header, offset); err != nil {
			return 0, err
		}
		size, _, err := measureThrift(s.header)
		if errors.Is(err, errThriftCut) && window < most {
			continue
		}
		*h = (format.PageHeader{})
		if err == nil {
			err = decodeThrift(s.header[:size], h)
		}
		content = offset + int64(size)
		switch {
		case err != nil:
			return 0, fmt.Errorf("the page header at byte %d: %w", offset, err)
		case h.UncompressedPageSize < 0 || h.CompressedPageSize < 0 || int64(h.CompressedPageSize) > s.size-content:
			return 0, fmt.Errorf("the page at byte %d does not fit in the file", offset)
		}
		return content, nil
	}
}

// readContent reads the content of a page into buf, decompressed, and checks its checksum.
func (s *pageSource) readContent(buf []byte, offset int64, h *format.PageHeader, codec format.CompressionCodec) (_ []byte, err error) {
	if size := max(h.CompressedPageSize, h.UncompressedPageSize); size > maxPage {
		return nil, unsupported(fmt.Sprintf("Parquet pages of more than %d MiB are not supported, and one has %d MiB", maxPage>>20, size>>20),
			"write the file with smaller pages and values")
	}
	var levels int64 // the bytes at the start that are never compressed
	if h.Type == format.DataPageV2 {
		v2 := &h.DataPageHeaderV2.V
		levels = int64(v2.RepetitionLevelsByteLength) + int64(v2.DefinitionLevelsByteLength)
		if min(v2.RepetitionLevelsByteLength, v2.DefinitionLevelsByteLength) < 0 || levels > int64(h.CompressedPageSize) {
			return nil, errors.New("the levels of a page are longer than the page")
		}
		if v2.IsCompressed.Valid && !v2.IsCompressed.V {
			codec = format.Uncompressed
		}
	}
	if codec == format.Uncompressed || levels == int64(h.CompressedPageSize) {
		return s.readStored(buf, offset, h)
	}
	if s.compressed, err = s.readStored(s.compressed, offset, h); err != nil {
		return nil, err
	}
	if buf, err = grow(&s.memory, buf, levels+int64(h.UncompressedPageSize)); err != nil {
		return nil, err
	}
	copy(buf, s.compressed[:levels])
	if len(buf) == 0 { // the dictionary of a column of nulls
		return buf, nil
	}
	n, err := s.codecs.decompress(codec, buf[levels:len(buf):len(buf)], s.compressed[levels:])
	return buf[:levels+int64(n)], err
}

// readStored reads the content of a page into buf as the file stores it.
func (s *pageSource) readStored(buf []byte, offset int64, h *format.PageHeader) (_ []byte, err error) {
	if buf, err = grow(&s.memory, buf, int64(h.CompressedPageSize)); err != nil {
		return nil, err
	}
	if err := s.readAt(buf, offset); err != nil {
		return nil, err
	}
	if h.CRC != 0 && uint32(h.CRC) != crc32.ChecksumIEEE(buf) {
		return nil, fmt.Errorf("the page at byte %d does not match its checksum", offset)
	}
	return buf, nil
}
