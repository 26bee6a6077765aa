package container

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"

	"github.com/parquet-go/parquet-go/format"

	"github.com/tridentd/tridentd/batch"
)

var (
	errLevels    = errors.New("its repetition and definition levels do not fit the schema or the other columns")
	errPageShort = errors.New("a page has fewer values than its header says")
)

// columnReader reads the entries of a leaf column, one row group after the other. An entry is a value, or stands for a
// null or an empty list.
type columnReader struct {
	source *pageSource
	column *column

	codec  format.CompressionCodec
	offset int64 // of the next page
	left   int64 // the entries of the row group whose levels have not been read
	inPage int32 // those of them that are in the current page

	window                   window
	page                     []byte
	repetitions, definitions runReader
	values                   valueReader

	peeked                 bool // the levels below are those of the next entry
	repetition, definition int
}

// open starts the column's chunk of a row group.
func (r *columnReader) open(chunk *format.ColumnMetaData) {
	r.codec = chunk.Codec
	r.offset = chunk.DataPageOffset
	r.left = chunk.NumValues
	r.inPage = 0
	if at := chunk.DictionaryPageOffset; at > 0 && (at < r.offset || r.offset == 0) {
		r.offset = at
	}
	r.window.end = r.offset + chunk.TotalCompressedSize
	r.values.dictionary.count = 0
}

// locate adds the column's name to an error about its content.
func (r *columnReader) locate(err error) error {
	if _, ok := errors.AsType[*batch.Error](err); ok {
		return err
	}
	return fmt.Errorf("the Parquet column %.80q: %w", r.column.path(), err)
}

// more reports whether the row group has another entry.
func (r *columnReader) more() bool { return r.peeked || r.left > 0 }

// peek reads the levels of the next entry.
func (r *columnReader) peek() error {
	if r.peeked {
		return nil
	}
	if r.left <= 0 {
		return r.locate(errors.New("it has fewer values than its row group has rows"))
	}
	for r.inPage == 0 {
		if err := r.readPage(); err != nil {
			return r.locate(err)
		}
	}
	repetition, hasRepetition := r.repetitions.next()
	definition, hasDefinition := r.definitions.next()
	if !hasRepetition || !hasDefinition {
		return r.locate(errPageShort)
	}
	r.repetition = int(repetition)
	r.definition = int(definition)
	r.peeked = true
	r.left--
	r.inPage--
	return nil
}

// skipAbsent consumes the entry for a null or an empty list. Its definition level must be below the given one.
func (r *columnReader) skipAbsent(repetition, definition int) error {
	if err := r.peek(); err != nil {
		return err
	}
	r.peeked = false
	if r.repetition != repetition || r.definition >= definition {
		return r.locate(errLevels)
	}
	return nil
}

// value consumes an entry that is a value, and returns it as valueReader does.
func (r *columnReader) value(repetition int) ([]byte, error) {
	if err := r.peek(); err != nil {
		return nil, err
	}
	r.peeked = false
	if r.repetition != repetition || r.definition != r.column.definition {
		return nil, r.locate(errLevels)
	}
	v, err := r.values.next()
	if err != nil {
		return nil, r.locate(err)
	}
	return v, nil
}

// readPage reads the next page, which need not have entries.
func (r *columnReader) readPage() error {
	if r.source.isRemote {
		r.source.window = &r.window
	}
	var h format.PageHeader
	content, err := r.source.readHeader(r.offset, &h)
	if err != nil {
		return err
	}
	r.offset = content + int64(h.CompressedPageSize)
	switch {
	case h.Type == format.DictionaryPage && h.DictionaryPageHeader.Valid:
		d := &r.values.dictionary
		if d.data, err = r.source.readContent(d.data, content, &h, r.codec); err != nil {
			return err
		}
		return d.index(r.column, &h.DictionaryPageHeader.V, &r.source.memory)
	case h.Type == format.DataPage && h.DataPageHeader.Valid, h.Type == format.DataPageV2 && h.DataPageHeaderV2.Valid:
		if r.page, err = r.source.readContent(r.page, content, &h, r.codec); err != nil {
			return err
		}
		if h.Type == format.DataPage {
			return r.beginV1(&h.DataPageHeader.V)
		}
		return r.beginV2(&h.DataPageHeaderV2.V)
	case h.Type == format.IndexPage:
		return nil
	}
	return fmt.Errorf("the page at byte %d is of type %d and has no header for it", content, h.Type)
}

func (r *columnReader) beginV1(h *format.DataPageHeader) (err error) {
	data := r.page
	if r.repetitions, data, err = cutLevels(data, r.column.repetition, h.RepetitionLevelEncoding, h.NumValues); err != nil {
		return err
	}
	if r.definitions, data, err = cutLevels(data, r.column.definition, h.DefinitionLevelEncoding, h.NumValues); err != nil {
		return err
	}
	return r.begin(data, h.Encoding, h.NumValues)
}

func (r *columnReader) beginV2(h *format.DataPageHeaderV2) error {
	first, second := h.RepetitionLevelsByteLength, h.RepetitionLevelsByteLength+h.DefinitionLevelsByteLength
	r.repetitions = newRunReader(r.page[:first], bits.Len(uint(r.column.repetition)))
	r.definitions = newRunReader(r.page[first:second], bits.Len(uint(r.column.definition)))
	return r.begin(r.page[second:], h.Encoding, h.NumValues)
}

func (r *columnReader) begin(values []byte, encoding format.Encoding, entries int32) error {
	if entries < 0 || int64(entries) > r.left {
		return fmt.Errorf("a page has %d values where %d are left in the row group", entries, r.left)
	}
	r.inPage = entries
	return r.values.begin(r.column, values, encoding, int64(entries), &r.source.memory)
}

// cutLevels splits the content of a version 1 page after its levels, which range up to highest.
func cutLevels(data []byte, highest int, encoding format.Encoding, entries int32) (levels runReader, rest []byte, err error) {
	width := bits.Len(uint(highest))
	switch {
	case width == 0 || entries <= 0:
		return newRunReader(nil, 0), data, nil
	case encoding == format.RLE:
		runs, rest, ok := cutSized(data, binary.LittleEndian)
		if !ok {
			return levels, nil, errPageShort
		}
		return newRunReader(runs, width), rest, nil
	case encoding == format.BitPacked:
		size := (int64(entries)*int64(width) + 7) / 8
		if size > int64(len(data)) {
			return levels, nil, errPageShort
		}
		return newBitPackedReader(data[:size], width), data[size:], nil
	}
	return levels, nil, fmt.Errorf("a page has levels in the encoding %d", encoding)
}
