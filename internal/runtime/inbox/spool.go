package inbox

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// spool keeps records and checkpoints as frames in a scratch file. A record's frame is its table's index plus one as a
// uvarint, followed by the length-prefixed record. A checkpoint's frame is a 0, followed by the position.
//
// One goroutine at a time may write. What has been flushed can be read concurrently.
type spool struct {
	file    spill.File
	flushed int64
	buffer  []byte
}

// extent is the frames of a spool between two offsets.
type extent struct{ from, to int64 }

const spoolBuffer = 256 << 10

func (in *Inbox) newSpool() (*spool, error) {
	file, err := in.cfg.DB().NewSpillFile()
	if err != nil {
		return nil, err
	}
	return &spool{file: file}, nil
}

func (s *spool) close() { _ = s.file.Close() } // its content is no longer needed

func (s *spool) size() int64 { return s.flushed + int64(len(s.buffer)) }

func (s *spool) add(table int, record []byte) error {
	s.buffer = enc.AppendUvarint(s.buffer, uint64(table)+1)
	s.buffer = enc.AppendBytes(s.buffer, record)
	if len(s.buffer) < spoolBuffer {
		return nil
	}
	return s.flush()
}

func (s *spool) checkpoint(position uint64) {
	s.buffer = enc.AppendUvarint(s.buffer, 0)
	s.buffer = enc.AppendUvarint(s.buffer, position)
}

func (s *spool) flush() error {
	n, err := s.file.Write(s.buffer)
	s.flushed += int64(n)
	s.buffer = append(s.buffer[:0], s.buffer[n:]...)
	return err
}

// records passes the records of an extent to yield. Each is valid only during the call.
func (s *spool) records(ctx context.Context, of extent, yield func(table int, record []byte) error) error {
	return s.scan(ctx, of, yield, func(uint64, int64) {})
}

// upTo returns the part of an extent with the transactions that end no later than a position.
func (s *spool) upTo(ctx context.Context, of extent, position uint64) (extent, error) {
	part := extent{of.from, of.from}
	err := s.scan(ctx, of, func(int, []byte) error { return nil }, func(at uint64, end int64) {
		if at <= position {
			part.to = end
		}
	})
	return part, err
}

func (s *spool) scan(
	ctx context.Context, of extent, onRecord func(table int, record []byte) error, onCheckpoint func(position uint64, end int64),
) error {
	section := io.NewSectionReader(s.file, of.from, of.to-of.from)
	r := bufio.NewReaderSize(section, int(min(section.Size(), spoolBuffer)))
	offset := func() int64 {
		read, _ := section.Seek(0, io.SeekCurrent) // it does no I/O
		return of.from + read - int64(r.Buffered())
	}
	var record []byte
	for offset() < of.to && ctx.Err() == nil {
		tag, err := binary.ReadUvarint(r)
		if err != nil {
			return err
		}
		n, err := binary.ReadUvarint(r)
		if err != nil {
			return err
		}
		if tag == 0 {
			onCheckpoint(n, offset())
			continue
		}
		record = slices.Grow(record[:0], int(n))[:n]
		if _, err := io.ReadFull(r, record); err != nil {
			return err
		}
		if err := onRecord(int(tag-1), record); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}
