package container

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

const parquetMagic = "PAR1"

var errParquetTruncated = errors.New("the Parquet file is truncated")

func errEncrypted() error {
	return unsupported("Parquet modular encryption is not supported", "decrypt the file with the program that wrote it")
}

// readFooter reads the metadata at the end of the file.
func (s *pageSource) readFooter() (*format.FileMetaData, error) {
	var trailer [8]byte // the length of the footer, and the magic number
	if err := s.readAt(trailer[:], s.size-int64(len(trailer))); err != nil {
		return nil, err
	}
	length := int64(binary.LittleEndian.Uint32(trailer[:]))
	start := s.size - int64(len(trailer)) - length
	if string(trailer[4:]) != parquetMagic || start < int64(len(parquetMagic)) {
		return nil, errParquetTruncated
	}
	footer, err := grow[byte](&s.memory, nil, length)
	if err != nil {
		return nil, err
	}
	if err := s.readAt(footer, start); err != nil {
		return nil, err
	}
	meta := new(format.FileMetaData)
	_, decoded, err := measureThrift(footer)
	if err == nil {
		if err := s.memory.reserve(decoded); err != nil {
			return nil, err
		}
		err = decodeThrift(footer, meta)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("the footer of the Parquet file: %w", err)
	case meta.EncryptionAlgorithm.Value != nil:
		return nil, errEncrypted()
	case start == int64(len(parquetMagic)) && refersToOtherFiles(meta):
		return nil, unsupported("Parquet summary files, whose columns are stored in other files, are not supported",
			"name only the data files in paths, as with *.parquet")
	}
	return meta, nil
}

func refersToOtherFiles(meta *format.FileMetaData) bool {
	return len(meta.RowGroups) > 0 && len(meta.RowGroups[0].Columns) > 0 && meta.RowGroups[0].Columns[0].FilePath != ""
}

// decodeThrift decodes a struct that measureThrift has accepted. Its strings refer to data.
func decodeThrift(data []byte, into any) error {
	err := thrift.NewDecoder(new(thrift.CompactProtocol).NewReaderFromBytes(data)).Decode(into)
	if errors.Is(err, io.EOF) {
		return errThriftCut // it must not be mistaken for the end of the file
	}
	return err
}

var errThriftCut = errors.New("the Thrift data ends within a value")

// measureThrift returns the size of the struct at the start of data, in Thrift's compact protocol, and an estimate of
// the memory that decoding it takes. The library's decoder limits neither its recursion nor its lists.
func measureThrift(data []byte) (size int, memory int64, err error) {
	w := thriftWalker{data: data}
	w.skip(thrift.STRUCT, 0)
	return len(data) - len(w.data), w.memory, w.err
}

// thriftWalker skips Thrift values. After the first error it does nothing.
type thriftWalker struct {
	data   []byte
	memory int64
	err    error
}

func (w *thriftWalker) fail(err error) {
	if w.err == nil {
		w.err, w.data = err, nil
	}
}

func (w *thriftWalker) advance(n uint64) {
	if n > uint64(len(w.data)) {
		w.fail(errThriftCut)
		return
	}
	w.data = w.data[n:]
}

// nibbles reads a byte, and returns its upper half and the type in its lower half.
func (w *thriftWalker) nibbles() (upper uint64, t thrift.Type) {
	if len(w.data) > 0 {
		upper, t = uint64(w.data[0]>>4), thrift.Type(w.data[0]&0xf)
	}
	w.advance(1)
	return upper, t
}

func (w *thriftWalker) varint() uint64 {
	v, n := binary.Uvarint(w.data)
	if n <= 0 {
		w.fail(errThriftCut)
		return 0
	}
	w.data = w.data[n:]
	return v
}

func (w *thriftWalker) skip(t thrift.Type, depth int) {
	const deepest = 32
	if depth > deepest {
		w.fail(errors.New("the Thrift data is nested too deep"))
		return
	}
	switch t {
	case thrift.TRUE, thrift.FALSE, thrift.I8:
		w.advance(1)
	case thrift.I16, thrift.I32, thrift.I64:
		w.varint()
	case thrift.DOUBLE:
		w.advance(8)
	case thrift.BINARY:
		w.advance(w.varint())
	case thrift.LIST, thrift.SET:
		n, element := w.nibbles()
		if n == 15 {
			n = w.varint()
		}
		w.skipElements(n, depth, element)
	case thrift.MAP:
		if n := w.varint(); n > 0 {
			key, value := w.nibbles()
			w.skipElements(n, depth, thrift.Type(key), value)
		}
	case thrift.STRUCT:
		for delta, field := w.nibbles(); field != thrift.STOP; delta, field = w.nibbles() {
			if delta == 0 {
				w.varint() // the field's ID
			}
			if field != thrift.TRUE && field != thrift.FALSE { // the type of a boolean field is its value
				w.skip(field, depth+1)
			}
		}
	default:
		w.fail(fmt.Errorf("the Thrift data has the unknown type %d", t))
	}
}

func (w *thriftWalker) skipElements(n uint64, depth int, types ...thrift.Type) {
	const scalarMemory, structMemory = 16, 256 // the latter is an average over the structs of a footer
	for ; n > 0 && w.err == nil; n-- {
		for _, t := range types {
			w.skip(t, depth+1)
			w.memory += scalarMemory
			if t == thrift.STRUCT {
				w.memory += structMemory
			}
		}
	}
}
