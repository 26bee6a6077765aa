package remote

import (
	"cmp"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// A frame or a reply may be larger than memory. It is a sequence of items, such as rows, in blocks. No item spans two
// blocks, so each block can be decoded by itself.

// messageWriter builds a message. The caller appends an item to block, and then calls endItem.
type messageWriter struct {
	space  *spill.Space
	block  []byte
	blocks *spill.Blocks // the completed blocks; nil until the first one ends
}

// full reports whether the block ends after the current item.
func (w *messageWriter) full() bool { return len(w.block) >= min(spill.BlockSize, w.space.Piece()) }

func (w *messageWriter) endItem() {
	if w.full() {
		size := min(len(w.block), spill.BlockSize)
		w.endBlock()
		w.block = make([]byte, 0, size+size/4)
	}
}

// endBlock adds the block to the message, which accounts for its memory.
func (w *messageWriter) endBlock() {
	if len(w.block) > 0 {
		if w.blocks == nil {
			w.blocks = w.space.NewBlocks()
		}
		w.blocks.Append(w.block)
	}
	w.block = nil
}

// take returns the message, or nil if it is empty, and begins a new one.
func (w *messageWriter) take() *spill.Blocks {
	w.endBlock()
	message := w.blocks
	w.blocks = nil
	return message
}

// messageReader reads the items of a message.
type messageReader struct {
	blocks *spill.Blocks
	next   int
	in     enc.Reader // reads the current block
	failed error      // the error from reading the spill file
}

// item returns a reader at the start of the next item. What it reads stays valid.
func (r *messageReader) item() *enc.Reader {
	if len(r.in.Rest()) == 0 && r.ok() && r.next < r.blocks.Len() {
		var block []byte
		block, r.failed = r.blocks.Block(r.next)
		r.in = *enc.NewReader(block)
		r.next++
	}
	return &r.in
}

func (r *messageReader) ok() bool { return r.failed == nil && r.in.Err() == nil }

func (r *messageReader) err() error { return cmp.Or(r.failed, malformed(r.in.Err())) }
