package container

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// maxBlock bounds the size of an Avro block, compressed or not, and of the file's metadata.
const maxBlock = 128 << 20

var errTruncated = errors.New("the Avro file is truncated")

func errBlockTooLarge() error {
	return unsupported(fmt.Sprintf("Avro blocks of more than %d MiB are not supported", maxBlock>>20),
		"write the file with a smaller sync interval")
}

// avroFile splits an object container file into records. ocf.Reader returns only decoded values, whereas digests and
// dead letters need the bytes of each record.
type avroFile struct {
	r          *bufio.Reader
	size       int64
	schema     *schemacodec.AvroSchema
	decompress func(block []byte) ([]byte, error)
	sync       []byte
	memory     budget // counts the largest block, once it has been read

	block   []byte // the unread records of the current block
	records int64  // their number
}

// openAvro reads a file from the end of its magic number.
func openAvro(r *io.SectionReader, memory budget) (header []string, next func() ([]byte, error), err error) {
	f := &avroFile{r: bufio.NewReaderSize(r, 64<<10), size: r.Size(), memory: memory}
	meta, err := f.metadata()
	if err != nil {
		return nil, nil, err
	}
	if f.sync, err = f.take(16); err != nil {
		return nil, nil, err
	}
	switch f.schema, err = schemacodec.ParseAvroWriter(meta["avro.schema"]); {
	case errors.Is(err, io.EOF): // it must not be mistaken for the end of the file
		return nil, nil, errors.New("the schema of the Avro file is missing or incomplete")
	case err != nil:
		return nil, nil, fmt.Errorf("the schema of the Avro file: %w", err)
	}
	if f.decompress, err = decompressor(meta["avro.codec"]); err != nil {
		return nil, nil, err
	}
	return []string{meta["avro.schema"]}, f.next, nil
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
	if more := int64(len(f.block)) - f.memory.used; more > 0 {
		f.memory.used += more
		if err := f.memory.share(more); err != nil {
			return err
		}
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
	case n < 0:
		return nil, fmt.Errorf("the Avro file has a length of %d bytes", n)
	case n > f.size:
		return nil, errTruncated
	case n > maxBlock:
		return nil, errBlockTooLarge()
	default:
		return f.take(n)
	}
}

// take reads n bytes. It grows its buffer as data arrives, so that a corrupt length cannot cause a large allocation.
func (f *avroFile) take(n int64) ([]byte, error) {
	b := bytes.NewBuffer(make([]byte, 0, min(n, 1<<20)+bytes.MinRead))
	_, err := io.CopyN(b, f.r, n)
	return b.Bytes(), truncated(err)
}

// truncated converts an unexpected end of file to errTruncated.
func truncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errTruncated
	}
	return err
}
