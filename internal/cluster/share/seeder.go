package share

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// seedMemory is the size of the rows that a pass collects for all slots together before it writes them.
	seedMemory = 16 << 20
	// minChunkBytes keeps the chunks worth a request each, even if there are very many slots.
	minChunkBytes = 32 << 10
)

// seedSource is the part of a pebblestate.DB from which the slots get their rows.
type seedSource interface {
	rowReader
	NewSpillFile() (*pebblestate.SpillFile, error)
}

// Seeder distributes the master's rows to the slots. It is safe for concurrent use.
//
// It reads the rows once, whatever the number of slots, and sorts them by slot into the chunks of a temporary file. Any
// request for rows that have not been read yet advances that pass. A slot that is late, or begins again, gets its
// chunks from the file.
//
// The cursor of a request holds the number of rows that the slot has received, in place of a shard. The order of the
// rows is fixed, so a slot can continue with another master.
type Seeder struct {
	homes map[string]func(key []byte) int

	mu     sync.Mutex // guards the fields below; held while one page is read
	pass   *seedPass  // nil before the first request, and after an error
	closed bool
}

// NewSeeder returns a Seeder. homes has a function for each placed state, which returns the shard that writes a row.
func NewSeeder(homes map[string]func(key []byte) int) *Seeder { return &Seeder{homes: homes} }

// Serve answers a request of Share.Seed from the master's store, which must be placed but not yet seeded.
func (s *Seeder) Serve(ctx context.Context, db seedSource, request []byte) ([]byte, error) {
	q, err := decodeRequest(request)
	if err != nil {
		return nil, err
	}
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	placed := snap.Placement()
	if q.op != opSeed || placed.Seeded || placed.Generation != q.at.Generation || snap.Txid() != q.at.Txid {
		return nil, notSeeding(q.at)
	}
	if q.slot < 0 || q.slot >= placed.Slots {
		return nil, internalError("slot %d asks for its rows, but there are %d slots", q.slot, placed.Slots)
	}
	d := dump{snap: snap, shards: db.Shards(), states: map[string]bool{}, deadline: time.Now().Add(pageTime)}
	for _, name := range placed.States {
		if s.homes[name] == nil {
			return nil, internalError("state %s is placed, but its rows have no home", name)
		}
		d.states[name] = true
	}
	for {
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		p, err := s.step(ctx, db, d, &q)
		if err != nil {
			return nil, err
		}
		if len(p.rows) > 0 || !p.more || d.isLate() {
			p.shards = d.shards
			return p.encode(), nil
		}
	}
}

func notSeeding(at pebblestate.Point) error {
	return unavailable("the master is not seeding generation %d at txid %d", at.Generation, at.Txid)
}

// step returns the page that q asks for, which is empty if the pass has not reached it. It advances the pass by at most
// one page.
func (s *Seeder) step(ctx context.Context, db seedSource, d dump, q *request) (page, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return page{}, notSeeding(q.at)
	}
	if s.pass == nil || s.pass.at != q.at {
		s.dropPass()
		file, err := db.NewSpillFile()
		if err != nil {
			return page{}, seedFileError(err)
		}
		s.pass = newSeedPass(q.at, d.snap.Placement().Slots, file)
	}
	received := q.shard
	if !s.pass.ended && received >= s.pass.slots[q.slot].written {
		read, err := d.page(ctx, s.pass.next)
		if err != nil {
			return page{}, err // the pass has not changed
		}
		if err := s.pass.add(read, s.homes[read.state]); err != nil {
			s.dropPass()
			return page{}, seedFileError(err)
		}
	}
	p, err := s.pass.page(q.slot, received)
	if err != nil {
		s.dropPass()
	}
	return p, err
}

// seedFileError words the failure of the temporary file for the user.
func seedFileError(err error) error {
	if batch.CodeOf(err) != batch.CodeStoreFull {
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeStoreFull, "distribute",
		errors.New("the master's disk has no room for a temporary copy of the states"),
		"free some space on the disk of its data directory, or enlarge it, and restart the workers")
}

func (s *Seeder) dropPass() {
	if s.pass != nil {
		_ = s.pass.file.Close() // its content is not needed
		s.pass = nil
	}
}

// Close removes the temporary file. Later requests fail. It may be called more than once.
func (s *Seeder) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.dropPass()
}

// seedPass is one pass over the master's rows.
type seedPass struct {
	at         pebblestate.Point
	next       cursor // the first row that has not been read
	ended      bool   // all rows are in the file
	file       *pebblestate.SpillFile
	fileBytes  int64
	chunkBytes int
	slots      []slotRows
}

// slotRows is what a pass has found for one slot.
type slotRows struct {
	chunks  []chunk
	written int // the number of rows in chunks

	// These are the rows that follow the chunks.
	state   string
	count   int
	encoded []byte // the key and the value of each
}

// chunk locates consecutive rows of one slot and one state in the file. It has the compression and the checksum
// of a journal's record.
type chunk struct {
	state      string
	first, end int // the numbers of its rows among those of the slot
	offset     int64
	size       int
}

func newSeedPass(at pebblestate.Point, slots int, file *pebblestate.SpillFile) *seedPass {
	return &seedPass{at: at, file: file, chunkBytes: chunkBytesOf(slots), slots: make([]slotRows, slots)}
}

// chunkBytesOf returns how much the master collects for each slot before it writes that to a file.
func chunkBytesOf(slots int) int { return min(max(seedMemory/slots, minChunkBytes), pageBytes) }

// add sorts the rows of the next page by slot.
func (s *seedPass) add(p page, home func(key []byte) int) error {
	for _, row := range p.rows {
		slot := &s.slots[home(row.Key)%len(s.slots)]
		if slot.state != p.state || len(slot.encoded) >= s.chunkBytes {
			if err := s.writeChunk(slot); err != nil {
				return err
			}
			slot.state = p.state
		}
		slot.encoded = enc.AppendBytes(enc.AppendBytes(slot.encoded, row.Key), row.Value)
		slot.count++
	}
	s.next = p.next
	if p.more {
		return nil
	}
	for i := range s.slots {
		if err := s.writeChunk(&s.slots[i]); err != nil {
			return err
		}
	}
	s.ended = true
	return nil
}

// writeChunk moves a slot's collected rows to the file, if it has any.
func (s *seedPass) writeChunk(slot *slotRows) error {
	if slot.count == 0 {
		return nil
	}
	record, _ := pebblestate.SealRecord(txstate.Mark{}, 0, slot.encoded)
	if _, err := s.file.Write(record); err != nil {
		return err
	}
	slot.chunks = append(slot.chunks, chunk{
		state: slot.state, first: slot.written, end: slot.written + slot.count,
		offset: s.fileBytes, size: len(record),
	})
	s.fileBytes += int64(len(record))
	slot.written += slot.count
	slot.count = 0
	slot.encoded = nil
	return nil
}

// page returns the rows that follow those that a slot has received, up to the end of their chunk.
func (s *seedPass) page(slot, received int) (page, error) {
	found := &s.slots[slot]
	if received < 0 || s.ended && received > found.written {
		return page{}, internalError("slot %d has received %d rows, but it has %d", slot, received, found.written)
	}
	var p page
	i := sort.Search(len(found.chunks), func(i int) bool { return found.chunks[i].end > received })
	if i < len(found.chunks) {
		c := found.chunks[i]
		rows, err := s.readChunk(c)
		if err != nil {
			return page{}, fmt.Errorf("reading the temporary file with the rows of slot %d: %w", slot, err)
		}
		p.state = c.state
		p.rows = rows[received-c.first:]
	}
	p.next.shard = received + len(p.rows)
	p.more = !s.ended || p.next.shard < found.written
	return p, nil
}

func (s *seedPass) readChunk(c chunk) ([]pebblestate.Row, error) {
	record := make([]byte, c.size)
	if _, err := s.file.ReadAt(record, c.offset); err != nil {
		return nil, err
	}
	encoded, _, err := pebblestate.OpenRecord(txstate.Mark{}, record)
	if err != nil {
		return nil, err
	}
	r := enc.NewReader(encoded)
	rows := make([]pebblestate.Row, c.end-c.first)
	for i := range rows {
		rows[i] = pebblestate.Row{Key: r.Bytes(), Value: r.Bytes()}
	}
	return rows, r.Done()
}
