package container

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/avro/ocf"

	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// maxBlock bounds the size of an Avro block, compressed or not, and of the file's metadata.
const maxBlock = 128 << 20

var (
	errTruncated = errors.New("the Avro file is truncated")
	errTooLarge  = fmt.Errorf("a block of the Avro file is larger than %d MiB", maxBlock>>20)
)

// avroFile splits an object container file into records. ocf.Reader returns only decoded values, whereas digests and
// dead letters need the bytes of each record.
type avroFile struct {
	r          *bufio.Reader
	schema     *schemacodec.AvroSchema
	decompress func(block []byte) ([]byte, error)
	sync       []byte

	block   []byte // the unread records of the current block
	records int64  // their number
}

// openAvro reads a file from the end of its magic number.
func openAvro(r io.Reader) (header []string, next func() ([]byte, error), err error) {
	f := &avroFile{r: bufio.NewReaderSize(r, 64<<10)}
	meta, err := f.metadata()
	if err != nil {
		return nil, nil, err
	}
	if f.sync, err = f.take(16); err != nil {
		return nil, nil, err
	}
	switch f.schema, err = schemacodec.ParseAvroWriter(meta["avro.schema"]); {
	case errors.Is(err, io.EOF): // it must not pass for the end of the file
		return nil, nil, errors.New("the schema of the Avro file is missing or incomplete")
	case err != nil:
		return nil, nil, fmt.Errorf("the schema of the Avro file: %w", err)
	}
	if f.decompress, err = decompressor(meta["avro.codec"]); err != nil {
		return nil, nil, err
	}
	return []string{meta["avro.schema"]}, f.next, nil
}

func decompressor(codec string) (func([]byte) ([]byte, error), error) {
	bounded := func(c ocf.Codec) func([]byte) ([]byte, error) {
		return func(b []byte) ([]byte, error) { return c.(ocf.BoundedDecompressor).DecompressBounded(b, maxBlock) }
	}
	switch codec {
	case "", "null":
		return func(b []byte) ([]byte, error) { return b, nil }, nil
	case "deflate":
		return bounded(ocf.DeflateCodec(-1)), nil
	case "snappy":
		return bounded(ocf.SnappyCodec()), nil
	case "zstandard":
		// This decoder starts no goroutines, so it needs no Close.
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxBlock))
		return func(b []byte) ([]byte, error) { return d.DecodeAll(b, nil) }, err
	case "bzip2":
		return func(b []byte) ([]byte, error) {
			b, err := io.ReadAll(io.LimitReader(bzip2.NewReader(bytes.NewReader(b)), maxBlock+1))
			if len(b) > maxBlock {
				return nil, errTooLarge
			}
			return b, err
		}, nil
	}
	return nil, fmt.Errorf("the Avro codec %.40q is not supported; use deflate, snappy, zstandard or bzip2", codec)
}

// metadata reads the header's map and returns the entries that describe the records.
func (f *avroFile) metadata() (map[string]string, error) {
	meta := map[string]string{}
	for {
		n, err := f.long()
		if n < 0 && err == nil { // the size of the entries follows
			n = -n
			_, err = f.long()
		}
		if err != nil || n == 0 {
			return meta, err
		}
		for range n {
			key, err := f.sized()
			if err != nil {
				return nil, err
			}
			val, err := f.sized()
			if err != nil {
				return nil, err
			}
			if k := string(key); k == "avro.schema" || k == "avro.codec" {
				meta[k] = string(val)
			}
		}
	}
}

func (f *avroFile) next() (record []byte, err error) {
	for f.records == 0 {
		if len(f.block) > 0 {
			return nil, fmt.Errorf("%d bytes follow the last record of an Avro block", len(f.block))
		}
		if _, err := f.r.Peek(1); err != nil {
			return nil, err // io.EOF between blocks is the regular end
		}
		if err := f.readBlock(); err != nil {
			return nil, err
		}
	}
	f.records--
	record, f.block, err = f.schema.Cut(f.block)
	return record, err
}

func (f *avroFile) readBlock() error {
	records, err := f.long()
	if err != nil {
		return err
	}
	block, err := f.sized()
	if err != nil {
		return err
	}
	switch sync, err := f.take(16); {
	case err != nil:
		return err
	case !bytes.Equal(sync, f.sync):
		return errors.New("an Avro block does not end with the file's sync marker")
	}
	if f.block, err = f.decompress(block); err != nil {
		return fmt.Errorf("decompressing an Avro block: %w", truncated(err))
	}
	const mostEmpty = 1 << 16 // records without any bytes
	if records < 0 || records > int64(len(f.block))+mostEmpty {
		return fmt.Errorf("an Avro block of %d bytes claims %d records", len(f.block), records)
	}
	f.records = records
	return nil
}

func (f *avroFile) long() (int64, error) {
	n, err := binary.ReadVarint(f.r)
	return n, truncated(err)
}

// sized reads a length and that many bytes.
func (f *avroFile) sized() ([]byte, error) {
	switch n, err := f.long(); {
	case err != nil:
		return nil, err
	case n < 0 || n > maxBlock:
		return nil, errTooLarge
	default:
		return f.take(n)
	}
}

// take reads n bytes. Its buffer grows with what the file holds, not with what it claims.
func (f *avroFile) take(n int64) ([]byte, error) {
	b := bytes.NewBuffer(make([]byte, 0, min(n, 1<<20)+bytes.MinRead))
	_, err := io.CopyN(b, f.r, n)
	return b.Bytes(), truncated(err)
}

// truncated replaces an end of file that is not the regular one.
func truncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errTruncated
	}
	return err
}
