package paging

import (
	"context"
	"errors"
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file has the first half of a batch's work on a shard: finding the entries that it needs.

// firstPageShift spreads the page numbers of a shard's successive heads, so that a number is not used twice. A migration
// that follows a running pipeline would take two such pages with equal bytes for one.
const firstPageShift = 16

// readHead reads the head, and takes the entries of the tail. For a shard without a head it takes those of any runs.
func (s *Shard) readHead(ctx context.Context) error {
	key := s.headKey
	row, exists, err := s.store.Get(ctx, key)
	if err != nil {
		return err
	}
	if exists {
		s.stored = row
		s.was, err = decodeHead(key, row)
	} else {
		s.was = noHead
		s.was.next = uint64(s.Txid) << firstPageShift
		err = s.takeRuns(ctx)
	}
	if err == nil {
		err = s.countRows(ctx)
	}
	if err != nil {
		return err
	}
	s.head = s.was
	if s.decoded, err = decodeEntries(s.decoded[:0], key, s.was.tail); err != nil {
		return err
	}
	for i := range s.decoded {
		s.found.add(&s.decoded[i])
	}
	return nil
}

// countRows counts the next of the rows that the head does not cover yet. A shard that has been written without a head
// can have any number of those, so a batch counts only some.
func (s *Shard) countRows(ctx context.Context) error {
	countedIn := &s.state.indexes[s.number].countedIn
	if s.limit == 0 { // this batch can leave rows without a head
		countedIn.Store(0)
		return nil
	}
	epoch := uint64(s.Epoch) + 1
	isEmptyWithoutHead := countedIn.Load() == epoch
	if s.stored == nil && isEmptyWithoutHead {
		s.was.uncounted = nil
	}
	if from := s.was.uncounted; from != nil {
		s.was.uncounted = nil
		counted := 0
		for row, err := range s.store.Scan(ctx, from, []byte{state.IndexMark}) {
			if err != nil {
				return err
			}
			if s.state.isNode(row.Key) {
				continue
			}
			if counted == s.state.sizes.Counted {
				s.was.uncounted = row.Key
				break
			}
			counted++
		}
		s.was.rows += int64(counted)
	}
	if !isEmptyWithoutHead && (s.stored != nil || !s.was.mayHaveRows()) && s.store.IsCommitted() {
		countedIn.Store(epoch)
	}
	return nil
}

// takeRuns takes all entries of the shard's runs, and deletes those.
func (s *Shard) takeRuns(ctx context.Context) error {
	if s.state.directories == nil {
		return nil
	}
	key := s.state.directories[s.number]
	s.directoryKey = key
	row, exists, err := s.store.Get(ctx, key)
	if !exists || err != nil {
		return err
	}
	runs, err := decodeDirectory(key, row)
	if err != nil {
		return err
	}
	wake := int64(never)
	for _, r := range runs {
		wake = min(wake, r.wake)
		err := r.eachLive(ctx, s.store.Get, func(e *Entry) error {
			s.found.add(e)
			s.found.hold(len(e.Key) + len(e.Value))
			return nil
		})
		if err != nil {
			return err
		}
		if err := s.store.Put(r.key, nil); err != nil {
			return err
		}
	}
	s.store.MoveTimer(key, wake, plan.NoWake)
	return s.store.Put(key, nil)
}

// findInPages takes the entries of pages that the batch needs.
func (s *Shard) findInPages(ctx context.Context) error {
	s.hashes = s.hashes[:0]
	if s.was.pages > 0 {
		err := s.store.EachKey(func(key []byte) { s.hashes = append(s.hashes, s.state.sizes.hash(key)) })
		if err != nil {
			return err
		}
		if s.Erases || s.isOversized() {
			return s.findByScan(ctx)
		}
	}
	var err error
	load := func(c *catalog) error { return s.loadCatalog(ctx, c) }
	s.pages, s.otherWake, err = s.state.indexes[s.number].find(s.was.stamp, s.Committed, load, s.hashes, s.Now)
	for i := 0; i < len(s.pages) && err == nil; i++ {
		var rowBytes int
		if rowBytes, err = s.readPage(ctx, &s.pages[i]); err == nil {
			s.take(i, s.decoded, rowBytes, false)
		}
	}
	return err
}

// isOversized reports whether the index of the stored pages would take far more memory than the shard has. That happens
// if the limit has been lowered. The margin covers the pages that a batch writes for the entries that it has admitted.
func (s *Shard) isOversized() bool {
	sizes := &s.state.sizes
	margin := s.limit/2 + int64(2*sizes.Chunk/sizes.Page+1)*pageCost
	return s.limit == 0 || s.indexCost() > s.limit+margin
}

func (s *Shard) scan(ctx context.Context, f func(*storedPage) error) error {
	key := s.headKey
	h, err := scanPages(key, s.store.Scan(ctx, key, enc.PrefixEnd(key)), f)
	if err == nil && h.stamp != s.was.stamp {
		return corrupt(key, errors.New("a scan finds another version of it than a read"))
	}
	return err
}

func (s *Shard) loadCatalog(ctx context.Context, c *catalog) error {
	if s.was.pages == 0 {
		return nil
	}
	c.entries.fit(int(s.was.entries))
	return s.scan(ctx, func(p *storedPage) error {
		if c.entries.used+bits.OnesCount64(p.live) > int(s.was.entries) {
			return corrupt(s.headKey, errors.New("the pages have more keys than it lists"))
		}
		c.add(p, &s.state.sizes)
		return nil
	})
}

// evictedShare is the fraction of its entries that an oversized shard moves to rows in one batch. Each such batch reads
// all pages, so a fixed fraction keeps the total of those reads proportional to the entries.
const evictedShare = 8

// findByScan is findInPages without the index. It also takes whole pages: some of those of an oversized shard, and in a
// batch that erases, all that can hold an erased value.
func (s *Shard) findByScan(ctx context.Context) error {
	slices.Sort(s.hashes)
	toEvict := 0
	if s.isOversized() {
		toEvict = max(int(s.was.entries/evictedShare), s.state.sizes.Evicted)
	}
	return s.scan(ctx, func(p *storedPage) error {
		page := pageChange{number: p.number, before: pageState{p.live, p.wake()}, size: len(p.entries)}
		for i := range p.entries {
			if _, ok := slices.BinarySearch(s.hashes, s.state.sizes.hash(p.entries[i].Key)); ok {
				page.wanted |= 1 << i
			}
		}
		whole := toEvict > 0 || s.Erases && (page.wanted != 0 || p.live != allLive(page.size))
		if !whole && page.wanted&p.live == 0 && page.before.wake > s.Now {
			s.otherWake = min(s.otherWake, page.before.wake)
			return nil
		}
		toEvict -= bits.OnesCount64(p.live)
		s.pages = append(s.pages, page)
		s.take(len(s.pages)-1, p.entries, p.bytes, whole)
		return nil
	})
}

// readPage reads the entries of a page into s.decoded, and returns the size of its row.
func (s *Shard) readPage(ctx context.Context, p *pageChange) (rowBytes int, err error) {
	key := numberedKey(s.headKey, p.number, pageSuffix)
	row := p.row
	if row == nil {
		if row, _, err = s.store.Get(ctx, key); err != nil {
			return 0, err
		}
	}
	if s.decoded, err = decodeEntries(s.decoded[:0], key, row); err != nil {
		return 0, err
	}
	p.size = len(s.decoded)
	if p.before.live&^allLive(p.size) != 0 {
		return 0, corrupt(key, errors.New("the page is missing or incomplete"))
	}
	return len(row), nil
}

// take takes the wanted and the due entries out of the page s.pages[page], or all of them if whole is set. They refer to
// a row with the given size.
func (s *Shard) take(page int, entries []Entry, rowBytes int, whole bool) {
	p := &s.pages[page]
	p.after = pageState{wake: never}
	for i := range entries {
		e := &entries[i]
		switch {
		case !isLive(p.before.live, i):
		case whole || e.isPlaceholder():
			e.place = int32(page<<positionBits | i)
			s.Remove(e)
			e.place = unplaced
			s.found.add(e)
		case isLive(p.wanted, i) || e.Wake <= s.Now:
			e.place = int32(page<<positionBits | i)
			s.found.add(e)
		default:
			p.after.live |= 1 << i
			p.after.wake = min(p.after.wake, e.Wake)
		}
	}
	s.found.hold(rowBytes)
}
