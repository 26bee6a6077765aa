package container

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go/format"
	"github.com/pierrec/lz4/v4"
)

var errPageTooLong = errors.New("it is longer than its header says")

// codecs decompresses Parquet pages. Unlike those of parquet-go, it never writes more than the page header announces.
type codecs struct {
	gzip   gzip.Reader
	brotli *brotli.Reader
	zstd   *zstd.Decoder
}

// decompress decompresses src into dst, whose length and capacity are equal, and returns the number of bytes.
func (c *codecs) decompress(codec format.CompressionCodec, dst, src []byte) (n int, err error) {
	switch codec {
	case format.Snappy:
		n, err = snappy.DecodedLen(src)
		if n > len(dst) {
			err = errPageTooLong
		} else if err == nil {
			_, err = snappy.Decode(dst, src)
		}
	case format.Gzip:
		if err = c.gzip.Reset(bytes.NewReader(src)); err == nil {
			n, err = readInto(dst, &c.gzip)
		}
	case format.Brotli:
		if c.brotli == nil {
			c.brotli = brotli.NewReader(nil)
		}
		if err = c.brotli.Reset(bytes.NewReader(src)); err == nil {
			n, err = readInto(dst, c.brotli)
		}
	case format.Zstd:
		n, err = c.decompressZstd(dst, src)
	case format.Lz4Raw:
		n, err = lz4.UncompressBlock(src, dst)
	case format.Lz4:
		// Writers have used this deprecated codec both with and without Hadoop's framing.
		var framed bool
		n, framed = decompressHadoopLZ4(dst, src)
		if !framed {
			n, err = lz4.UncompressBlock(src, dst)
		}
	default:
		name := fmt.Sprintf("number %d", codec)
		if codec == format.LZO {
			name = "LZO"
		}
		return 0, unsupported("the Parquet compression codec "+name+" is not supported",
			"write the file with snappy, zstd, gzip, lz4 or brotli")
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it ends too early") // it must not be mistaken for the end of the file
	}
	if err != nil {
		return 0, fmt.Errorf("decompressing a page with %s: %w", codec, err)
	}
	return n, nil
}

func (c *codecs) decompressZstd(dst, src []byte) (n int, err error) {
	if c.zstd == nil {
		// This decoder starts no goroutines, so it needs no Close.
		if c.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true)); err != nil {
			return 0, err
		}
	}
	out, err := c.zstd.DecodeAll(src, dst[:0])
	if len(out) > len(dst) {
		return 0, errPageTooLong
	}
	if len(out) > 0 && &out[0] != &dst[0] { // the decoder moves to a buffer of its own if it needs spare room
		copy(dst, out)
	}
	return len(out), err
}

// readInto reads all of r into dst.
func readInto(dst []byte, r io.Reader) (n int, err error) {
	for err == nil && n < len(dst) {
		var read int
		read, err = r.Read(dst[n:])
		n += read
	}
	if err == nil {
		if _, err = io.ReadFull(r, make([]byte, 1)); err == nil {
			return n, errPageTooLong
		}
	}
	if errors.Is(err, io.EOF) {
		return n, nil
	}
	return n, err
}

// decompressHadoopLZ4 decompresses a sequence of frames. A frame has its decompressed size and one or more LZ4 blocks,
// each after its compressed size. ok is false if src has another form.
func decompressHadoopLZ4(dst, src []byte) (n int, ok bool) {
	for len(src) >= 4 {
		size := binary.BigEndian.Uint32(src)
		src = src[4:]
		if uint64(size) > uint64(len(dst)-n) {
			return 0, false
		}
		for end := n + int(size); n < end || size == 0 && len(src) > 0; {
			var block []byte
			if block, src, ok = cutSized(src, binary.BigEndian); !ok {
				return 0, false
			}
			written, err := lz4.UncompressBlock(block, dst[n:end])
			n += written
			if err != nil {
				return 0, false
			}
		}
	}
	return n, len(src) == 0
}

// cutSized reads a four-byte length, and returns that many bytes and the rest of data.
func cutSized(data []byte, order binary.ByteOrder) (content, rest []byte, ok bool) {
	if len(data) < 4 {
		return nil, nil, false
	}
	n := order.Uint32(data)
	data = data[4:]
	if uint64(n) > uint64(len(data)) {
		return nil, nil, false
	}
	return data[:n], data[n:], true
}
