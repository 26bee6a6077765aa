package spill

import (
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
)

// BlockSize is the size in bytes after which the writer of Blocks should end a block.
const BlockSize = maxBlock

// Blocks is a sequence of byte blocks that grows at its end. It stays in memory while its pool is within the budget, and
// then moves to the file of its space. It can be read any number of times, until that space is closed.
//
// A nil Blocks is empty. Reads may be concurrent with each other, but not with Append or Discard.
type Blocks struct {
	account Account
	size    int64

	// At most one of these has blocks.
	held   [][]byte
	stored []storedBlock

	heldBytes int // the capacity of the held blocks
}

type storedBlock struct {
	offset int64
	size   int
	sum    uint32
}

// NewBlocks returns an empty sequence.
func (s *Space) NewBlocks() *Blocks { return &Blocks{account: s.Account()} }

// BlocksOf returns a sequence that belongs to no space, and so stays in memory. It takes ownership of the blocks.
func BlocksOf(blocks ...[]byte) *Blocks {
	b := &Blocks{held: blocks}
	for _, block := range blocks {
		b.size += int64(len(block))
	}
	return b
}

// Append adds a block, which nobody may modify afterwards. If the file fails, Space.Err and later reads report that.
func (b *Blocks) Append(block []byte) {
	b.size += int64(len(block))
	if b.Spilled() {
		b.store(block)
		return
	}
	b.held = append(b.held, block)
	b.heldBytes += cap(block)
	if b.account.Keep(b.heldBytes) {
		return
	}
	for _, held := range b.held {
		b.store(held)
	}
	b.held = nil
	b.account.Release()
}

func (b *Blocks) store(block []byte) {
	stored := storedBlock{size: len(block), sum: crc32.Checksum(block, castagnoli)}
	if len(block) > 0 {
		stored.offset = b.account.space.write(block)
	}
	b.stored = append(b.stored, stored)
}

// Len returns the number of blocks.
func (b *Blocks) Len() int {
	if b == nil {
		return 0
	}
	return len(b.held) + len(b.stored)
}

// Size returns the bytes of all blocks.
func (b *Blocks) Size() int64 {
	if b == nil {
		return 0
	}
	return b.size
}

// String describes the size, for traces.
func (b *Blocks) String() string { return fmt.Sprintf("%d bytes in %d blocks", b.Size(), b.Len()) }

// Spilled reports whether the blocks are in the file.
func (b *Blocks) Spilled() bool { return b != nil && len(b.stored) > 0 }

// Block returns the block with an index. It must not be modified, and stays valid after Discard and Space.Close.
func (b *Blocks) Block(i int) ([]byte, error) {
	if !b.Spilled() {
		return b.held[i], nil
	}
	stored, space := b.stored[i], b.account.space
	if stored.size == 0 {
		return nil, nil
	}
	block := make([]byte, stored.size)
	if err := space.readAt(block, stored.offset); err != nil {
		return nil, err
	}
	if crc32.Checksum(block, castagnoli) != stored.sum {
		return nil, space.fail(errors.New("a block has a wrong checksum"))
	}
	return block, nil
}

// All yields the result of Block for each index, up to the first error.
func (b *Blocks) All() iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for i := range b.Len() {
			if block, err := b.Block(i); !yield(block, err) || err != nil {
				return
			}
		}
	}
}

// Bytes returns the concatenation of the blocks, for a sequence that is known to be small. It must not be modified.
func (b *Blocks) Bytes() ([]byte, error) {
	if b.Len() == 1 {
		return b.Block(0)
	}
	var all []byte
	for block, err := range b.All() {
		if err != nil {
			return nil, err
		}
		all = append(all, block...)
	}
	return all, nil
}

// Discard empties the sequence, and returns its memory to the pool before its space is closed.
func (b *Blocks) Discard() {
	if b != nil {
		b.account.Release()
		*b = Blocks{account: b.account}
	}
}
