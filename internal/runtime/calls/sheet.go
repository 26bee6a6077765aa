package calls

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// segmentBytes is the size after which a segment ends. It must not change, because a sheet may be written over an
// equal one that is recorded.
const segmentBytes = 64 << 10

// Sheet holds the answers of one call in one batch, in key order. It is immutable.
type Sheet struct {
	summary  txstate.CallDigest
	segments *spill.Blocks // each has keys and answers alternately, with their lengths
}

// newSheet encodes answers, whose keys are distinct.
func newSheet(call *plan.Call, answers *spill.SortBuffer, space *spill.Space) (*Sheet, error) {
	s := &Sheet{summary: txstate.CallDigest{Call: call.Name, Shape: call.Shape}, segments: space.NewBlocks()}
	digest := xxhash.New()
	var segment []byte
	for _, e := range answers.All() {
		if len(segment) >= segmentBytes {
			s.add(bytes.Clone(segment), digest)
			segment = segment[:0]
		}
		segment = enc.AppendBytes(enc.AppendBytes(segment, e.Key), e.Value)
		s.summary.Keys++
	}
	s.add(segment, digest)
	s.summary.Bytes = s.segments.Size()
	s.summary.Digest = digest.Sum64()
	return s, space.Err()
}

func (s *Sheet) add(segment []byte, digest *xxhash.Digest) {
	_, _ = digest.Write(segment) // it never fails
	s.segments.Append(segment)
}

// log names the sheet in the store. The digest keeps the sheets of different attempts apart.
func (s *Sheet) log() string { return fmt.Sprintf("%s %016x", s.summary.Call, s.summary.Digest) }

// loadSheet reads the sheet that a ledger entry names.
func loadSheet(db *pebblestate.DB, txid batch.Txid, recorded txstate.CallDigest, space *spill.Space) (*Sheet, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	s := &Sheet{summary: recorded, segments: space.NewBlocks()}
	digest := xxhash.New()
	for s.segments.Size() < recorded.Bytes {
		segment, ok, err := pebblestate.ReadBatchInputSegment(snap, txid, s.log(), uint64(s.segments.Len()))
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		s.add(segment, digest)
	}
	if digest.Sum64() == recorded.Digest {
		return s, space.Err()
	}
	if first, _ := db.Ledger(); txid < first {
		return nil, unrecorded(recorded.Call, "the batch has been trimmed from the ledger meanwhile")
	}
	return nil, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, opOf(recorded.Call),
		fmt.Errorf("the %d recorded answers are missing or corrupt", recorded.Keys), remedy.Restore)
}

// Cursor reads a sheet in key order. Its keys and answers stay valid.
type Cursor struct {
	Key, Answer []byte

	segments *spill.Blocks
	next     int
	in       enc.Reader
	err      error
}

// Read returns a cursor before the first answer.
func (s *Sheet) Read() *Cursor { return &Cursor{segments: s.segments} }

// Next moves to the next answer, and reports whether there is one. After false, check Err.
func (c *Cursor) Next() bool {
	c.Answer = nil
	if len(c.in.Rest()) == 0 {
		if c.Err() != nil || c.next == c.segments.Len() {
			return false
		}
		var segment []byte
		segment, c.err = c.segments.Block(c.next)
		c.in = *enc.NewReader(segment)
		c.next++
	}
	c.Key = c.in.Bytes()
	c.Answer = c.in.Bytes()
	return c.Err() == nil
}

// Find moves forward to a key, and reports whether it has an answer. After false, check Err.
func (c *Cursor) Find(key []byte) bool {
	for c.Answer == nil || bytes.Compare(c.Key, key) < 0 {
		if !c.Next() {
			return false
		}
	}
	return bytes.Equal(c.Key, key)
}

// Err returns the error that has ended the cursor, if any.
func (c *Cursor) Err() error { return cmp.Or(c.err, c.in.Err()) }
