package pgsource

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

const (
	// maxUncommitted limits the transactions that are kept at one time, and with them the open files.
	maxUncommitted = 256
	// pageBytes is the size at which a page ends.
	pageBytes = 1 << 20

	pageHeader  = 4 + 4 // the length and the checksum of the rest of the page
	frameHeader = 4 + 4 // the subtransaction and the length of the frame
)

// uncommitted keeps the frames of running transactions, each in a scratch file. It has one page in memory, whatever the
// number of transactions and subtransactions. Nothing is synced: a new session receives them again from their start.
type uncommitted struct {
	newFile func() (spill.File, error)
	open    map[uint32]*keptTransaction // by XID
	current *keptTransaction            // the one whose block is arriving, or nil
	page    []byte                      // the part of that block that has not been written
}

// keptTransaction is a file of pages, each of which has whole frames.
type keptTransaction struct {
	xid   uint32
	began pgoutput.LSN // the position of its first change, or 0 if that is unknown
	file  spill.File   // nil until it has a page
	size  int64
	// partlyRolledBack says that the server has reported the rollback of a subtransaction.
	partlyRolledBack bool
}

// keptFrame is a frame of the replication stream.
type keptFrame struct {
	sub  uint32 // the subtransaction that it belongs to; 0 for the top level
	data []byte
}

func (u *uncommitted) inBlock() bool { return u.current != nil }

// startBlock selects the transaction that add appends to, until endBlock.
func (u *uncommitted) startBlock(xid uint32, first bool, start pgoutput.LSN) error {
	_, known := u.open[xid]
	switch {
	case first == known || u.newFile == nil:
		return fmt.Errorf("the server has sent an unexpected block of transaction %d", xid)
	case first && len(u.open) >= maxUncommitted:
		return fmt.Errorf("more than %d large transactions are running", maxUncommitted)
	case first:
		u.open[xid] = &keptTransaction{xid: xid, began: start}
	}
	u.current = u.open[xid]
	return nil
}

func (u *uncommitted) add(frame keptFrame) error {
	if frame.sub == u.current.xid {
		frame.sub = 0
	}
	if len(u.page) == 0 {
		u.page = append(u.page, make([]byte, pageHeader)...)
	}
	u.page = binary.BigEndian.AppendUint32(u.page, frame.sub)
	u.page = binary.BigEndian.AppendUint32(u.page, uint32(len(frame.data)))
	u.page = append(u.page, frame.data...)
	if len(u.page) < pageBytes {
		return nil
	}
	return u.writePage()
}

func (u *uncommitted) endBlock() error {
	err := u.writePage()
	u.current = nil
	u.page = nil
	return err
}

func (u *uncommitted) writePage() error {
	if len(u.page) == 0 {
		return nil
	}
	t := u.current
	if t.file == nil {
		file, err := u.newFile()
		if err != nil {
			return err
		}
		t.file = file
	}
	binary.BigEndian.PutUint32(u.page, uint32(len(u.page)-pageHeader))
	binary.BigEndian.PutUint32(u.page[4:], crc32.ChecksumIEEE(u.page[pageHeader:]))
	n, err := t.file.Write(u.page)
	t.size += int64(n)
	u.page = u.page[:0]
	return err
}

// abort notes the rollback of a transaction or of one of its subtransactions. The transaction may be unknown.
func (u *uncommitted) abort(xid, sub uint32) {
	if sub == xid {
		u.drop(xid)
	} else if t := u.open[xid]; t != nil {
		t.partlyRolledBack = true
	}
}

// errPartlyRolledBack refuses the frames of a transaction.
var errPartlyRolledBack = errors.New("a large transaction was rolled back to a savepoint")

// pages returns a reader of a transaction's frames.
func (u *uncommitted) pages(xid uint32) (*pageReader, error) {
	t := u.open[xid]
	if t == nil {
		return nil, fmt.Errorf("the server has sent no block of transaction %d", xid)
	}
	if t.partlyRolledBack {
		return nil, errPartlyRolledBack
	}
	return &pageReader{rest: io.LimitedReader{R: io.NewSectionReader(t.file, 0, t.size), N: t.size}}, nil
}

// drop forgets a transaction, which may be unknown.
func (u *uncommitted) drop(xid uint32) {
	if t := u.open[xid]; t != nil && t.file != nil {
		_ = t.file.Close() // its content is no longer needed
	}
	delete(u.open, xid)
}

func (u *uncommitted) close() {
	for xid := range u.open { // order: all are dropped
		u.drop(xid)
	}
}

// pageReader reads the pages of a keptTransaction in order.
type pageReader struct {
	rest   io.LimitedReader
	page   []byte
	frames []keptFrame
}

var errDamagedPage = errors.New("a temporary file is damaged")

func (r *pageReader) more() bool { return r.rest.N > 0 }

// next returns the frames of the next page. They are valid until the next call.
func (r *pageReader) next() ([]keptFrame, error) {
	var header [pageHeader]byte
	if _, err := io.ReadFull(&r.rest, header[:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(header[:]))
	if size == 0 || size > r.rest.N {
		return nil, errDamagedPage
	}
	r.page = slices.Grow(r.page[:0], int(size))[:size]
	if _, err := io.ReadFull(&r.rest, r.page); err != nil {
		return nil, err
	}
	if crc32.ChecksumIEEE(r.page) != binary.BigEndian.Uint32(header[4:]) {
		return nil, errDamagedPage
	}
	r.frames = r.frames[:0]
	for rest := r.page; len(rest) > 0; {
		if len(rest) < frameHeader {
			return nil, errDamagedPage
		}
		end := frameHeader + int64(binary.BigEndian.Uint32(rest[4:]))
		if end > int64(len(rest)) {
			return nil, errDamagedPage
		}
		r.frames = append(r.frames, keptFrame{sub: binary.BigEndian.Uint32(rest), data: rest[frameHeader:end]})
		rest = rest[end:]
	}
	return r.frames, nil
}
