package container

import (
	"bytes"
	"compress/bzip2"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/mikelolasagasti/xz"
)

// decompressor returns the function that decompresses the blocks of an Avro file with the given codec.
func decompressor(codec string) (func([]byte) ([]byte, error), error) {
	switch codec {
	case "", "null":
		return func(b []byte) ([]byte, error) { return b, nil }, nil
	case "deflate":
		r := flate.NewReader(nil)
		return func(b []byte) ([]byte, error) {
			if err := r.(flate.Resetter).Reset(bytes.NewReader(b), nil); err != nil {
				return nil, err
			}
			return readBlock(r)
		}, nil
	case "snappy":
		return decompressSnappy, nil
	case "zstandard":
		// This decoder starts no goroutines, so it needs no Close.
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxBlock))
		return func(b []byte) ([]byte, error) {
			b, err := d.DecodeAll(b, nil)
			if errors.Is(err, zstd.ErrDecoderSizeExceeded) || errors.Is(err, zstd.ErrWindowSizeExceeded) {
				return nil, errBlockTooLarge()
			}
			return b, err
		}, err
	case "bzip2":
		return func(b []byte) ([]byte, error) { return readBlock(bzip2.NewReader(bytes.NewReader(b))) }, nil
	case "xz":
		r, err := xz.NewReader(nil, maxBlock)
		return func(b []byte) ([]byte, error) {
			err := r.Reset(bytes.NewReader(b))
			if err == nil {
				b, err = readBlock(r)
			}
			if errors.Is(err, xz.ErrMemlimit) {
				return nil, unsupported(fmt.Sprintf("xz dictionaries of more than %d MiB are not supported", maxBlock>>20),
					"write the file with one of the standard levels of xz")
			}
			return b, err
		}, err
	}
	return nil, unsupported(fmt.Sprintf("the Avro codec %.40q is not supported", codec),
		"write the file with deflate, snappy, zstandard, bzip2 or xz")
}

// readBlock reads a decompressed block.
func readBlock(r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxBlock+1))
	if len(b) > maxBlock {
		return nil, errBlockTooLarge()
	}
	return b, err
}

// decompressSnappy decompresses a block, which ends with the checksum of the result.
func decompressSnappy(b []byte) ([]byte, error) {
	if len(b) < crc32.Size {
		return nil, errTruncated
	}
	b, sum := b[:len(b)-crc32.Size], b[len(b)-crc32.Size:]
	if n, err := snappy.DecodedLen(b); err == nil && n > maxBlock {
		return nil, errBlockTooLarge()
	}
	b, err := snappy.Decode(nil, b)
	if err == nil && crc32.ChecksumIEEE(b) != binary.BigEndian.Uint32(sum) {
		return nil, errors.New("it does not match its checksum")
	}
	return b, err
}
