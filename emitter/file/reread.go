package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Read passes the records of r to yield. It uses the blocks in memory if possible, and otherwise rereads the file.
func (e *Emitter) Read(ctx context.Context, r batch.Range, yield func(*batch.Chunk) error) error {
	_, err := e.visit(ctx, r, r.End, func(b *block) error { return b.yield(ctx, r, yield) })
	return err
}

// Locate implements emitter.Locator.
func (e *Emitter) Locate(ctx context.Context, r batch.Range, offset int64) (file string, line int64) {
	if offset < r.Start || offset >= r.End {
		offset = batch.NoOffset
	}
	at, _ := e.visit(ctx, r, offset+1, func(b *block) error { // an error leaves the line unknown
		if b.base <= offset && offset < b.next() && e.source.container == nil {
			line = b.line(offset)
		}
		return nil
	})
	return at.name, line
}

// visit calls f with the blocks that hold the records of r below end, and returns where the file is.
func (e *Emitter) visit(ctx context.Context, r batch.Range, end int64, f func(*block) error) (location, error) {
	id, err := parseIdentity(r.Identity)
	if err != nil {
		return location{}, unreplayable(err, phrase.Plain("restore the store from a savepoint")).At(r.Partition, r.Start)
	}
	var at location
	var blocks []*block
	form := &id
	e.mu.Lock()
	if p := e.parts[r.Partition]; p != nil && (!p.gone || p.admitted) {
		at, blocks = p.location, p.held(r.Start, r.End)
		if r.Identity == "" {
			form = p.form
		}
	}
	addReaders(blocks, 1)
	e.mu.Unlock()
	defer func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		addReaders(blocks, -1)
	}()
	if end <= r.Start {
		return at, nil
	}
	if blocks == nil || r.Identity != "" && !blocks[len(blocks)-1].cutsLike(id) {
		return e.readAgain(ctx, at, form, r, end, f)
	}
	for _, b := range blocks {
		if err := f(b); err != nil {
			return at, err
		}
	}
	return at, nil
}

func addReaders(blocks []*block, n int) {
	for _, b := range blocks {
		b.readers += n
	}
}

// cutsLike reports whether the block was cut with the same dialect and unclosed quotes as a range's identity lists.
func (b *block) cutsLike(id identity) bool {
	below, _ := slices.BinarySearch(b.form.quotes, id.at.bytes)
	return b.form.dialect == id.dialect && slices.Equal(b.form.quotes[:below], id.quotes)
}

// verify compares the file up to offset n, which ends a record of the block, with a fingerprint.
func (b *block) verify(n int64, want fingerprint) error {
	// A record that had no line end when it was read may have one by now.
	s := b.records[n-b.base-1]
	to := s.next
	if at := want.bytes - b.before.pos; int64(s.end) <= at && at < int64(s.next) {
		to = uint32(at)
	}
	if now := b.upTo(to).fingerprint(); now != want {
		return &changed{at: want, now: now}
	}
	return nil
}

// cursor reads a file in consecutive ranges, as a replay does.
type cursor struct {
	p batch.Partition
	location
	cut *cutter
	b   *block // the last one that was cut; nil at the beginning
}

// serves reports whether the cursor can continue with a range.
func (c *cursor) serves(r batch.Range, form *identity) bool {
	if c.b.base > r.Start || form != nil && (c.cut.form.dialect != form.dialect || !c.knows(form)) {
		return false
	}
	// If the file has changed, the cursor's decisions about the last line and open quotes may be out of date.
	info, _ := c.cut.tree.Stat(c.path)
	return unchanged(info, c.cut.info) || !c.cut.tail && !c.cut.complete && len(c.cut.form.quotes) == 0
}

// knows reports whether the cursor treats all the quotes that form lists as unclosed.
func (c *cursor) knows(form *identity) bool {
	have := c.cut.form.quotes
	return len(have) >= len(form.quotes) && slices.Equal(have[:len(form.quotes)], form.quotes)
}

// cursors caches a few cursors, so that the next range of a file can continue where the last one ended.
type cursors struct {
	most int
	mu   sync.Mutex
	kept []*cursor // least recently used first
}

// take removes and returns the cursor of p, or returns nil.
func (cs *cursors) take(p batch.Partition) *cursor {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for i, c := range cs.kept {
		if c.p == p {
			cs.kept = slices.Delete(cs.kept, i, i+1)
			return c
		}
	}
	return nil
}

// put caches a cursor. If the cache is full, it closes the least recently used one.
func (cs *cursors) put(c *cursor) (err error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.kept) >= cs.most {
		err = cs.kept[0].cut.detach()
		cs.kept = slices.Delete(cs.kept, 0, 1)
	}
	cs.kept = append(cs.kept, c)
	return err
}

func (cs *cursors) close() error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	var errs []error
	for _, c := range cs.kept {
		errs = append(errs, c.cut.detach())
	}
	cs.kept = nil
	return errors.Join(errs...)
}

// readAgain reads the records of r below end from the file, starting at its beginning or where the last range ended.
func (e *Emitter) readAgain(ctx context.Context, at location, form *identity, r batch.Range, end int64, f func(*block) error) (location, error) {
	c := e.cursors.take(r.Partition)
	if c != nil && (!c.serves(r, form) || e.rotates() && !c.continues(form)) {
		e.closeCutter(c.cut)
		c = nil
	}
	if c == nil {
		remedy := "put the file back on the list"
		if e.rotates() && form != nil && (form.at.bytes > 0 || form.head.bytes > 0) {
			at, remedy = e.locateContent(ctx, r.Partition, form), "put the rotated file next to the log"
		} else if at.path == "" {
			at = e.locateSkipped(r.Topic)
		}
		if at.path == "" {
			return at, cmp.Or(context.Cause(ctx), error(unreplayable(errors.New("the source doesn't read this file"), phrase.Plain(remedy)).At(r.Partition, r.Start)))
		}
		c = &cursor{p: r.Partition, location: at, cut: e.source.newCutter(at.path, form)}
	}
	if err := c.read(ctx, form, r, end, f); err != nil {
		e.closeCutter(c.cut)
		return c.location, err
	}
	return c.location, e.cursors.put(c)
}

// continues reports whether the cursor of a rotated log can be used for a later range. Its file may be a short copy, or
// another generation that starts with the same lines, so a cursor that is still near the beginning is not trusted.
func (c *cursor) continues(form *identity) bool {
	return form == nil || c.b.before.pos > 0 && (c.cut.complete || c.cut.form.encoding != "" || c.cut.info.Size() >= form.at.bytes)
}

// locateSkipped returns the file of a recorded range if the source's patterns now skip it, or the zero location.
func (e *Emitter) locateSkipped(name string) location {
	if path := resolve(e.dir, name); e.source.matches(name) && check(e.source.tree, path) == nil {
		return location{name, path}
	}
	return location{}
}

// locateContent returns the file of a rotated log that has the content of an identity, or the zero location.
func (e *Emitter) locateContent(ctx context.Context, p batch.Partition, id *identity) location {
	g := &generation{id: p, decoding: id.decoding(), head: id.head, mark: id.at}
	holdsIt := func(file found) bool { return e.source.holds(ctx, file.path, g) }
	files, _ := expand(e.source.tree, e.dir, e.source.globs, func(string) bool { return true }) // Open has checked the patterns
	files = e.withRotated(files)
	if i := slices.IndexFunc(files, holdsIt); i >= 0 {
		return files[i].location
	}
	for _, dir := range e.dirsNear(p.Topic) {
		files = e.rotatedIn(dir, p.Topic)
		if i := slices.IndexFunc(files, holdsIt); i >= 0 {
			return files[i].location
		}
	}
	return location{}
}

func (c *cursor) read(ctx context.Context, form *identity, r batch.Range, end int64, f func(*block) error) error {
	for {
		if c.b != nil && c.b.next() > r.Start {
			if err := f(c.b); err != nil {
				return err
			}
			if c.b.next() >= end {
				break
			}
		}
		b, err := c.cut.cut(ctx, final)
		if errors.Is(err, io.EOF) {
			err = unreplayable(fmt.Errorf("[%d,%d) is to be read again, the file holds %d records", r.Start, r.End, c.cut.next),
				phrase.Plain("put the file back as it was"))
			return c.located("read", c.p, r.Start, err)
		} else if _, isReplaced := errors.AsType[*replaced](err); isReplaced {
			err = fmt.Errorf("[%d,%d) cannot be read again: %w", r.Start, r.End, err)
			return c.located("read", c.p, r.Start, unreplayable(err, phrase.Plain("restore the object's earlier version")))
		} else if err != nil {
			return c.located("read", c.p, c.cut.next, err)
		}
		c.b = b
	}
	if form == nil || form.at.bytes == 0 || r.Identity == "" || end < r.End {
		return nil
	}
	if err := c.b.verify(r.End, form.at); err != nil {
		advice := phrase.Of("put the file back as it was (it may have grown at its end)")
		if c.cut.isRevised() {
			advice = phrase.Of("%s; %s", advice, misreadAdvice)
		}
		return c.located("read", c.p, r.Start, unreplayable(fmt.Errorf("[%d,%d) cannot be read again: %w", r.Start, r.End, err), advice))
	}
	return nil
}
