package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// cutter reads a file from its beginning and cuts it into records. Between two calls it may be detached from the file
// and attached again, even under another path. The file must then still begin with the bytes consumed so far.
type cutter struct {
	*reading
	path string

	form  identity // how the file is read; without a fingerprint
	fixed bool     // form is final, because it was stored or a record has been cut with it
	known bool     // form is fixed, or was detected from what the file holds so far

	otherHeader   int  // see Sample.OtherHeaderLine
	assumedHeader bool // see Sample.AssumedHeader

	s        *stream
	info     os.FileInfo // of the file that was attached last
	complete bool        // stream.complete of that file
	seen     landmarks
	buf      []byte
	memory   *blockMemory // owns buf, if buf has the usual size
	rest     []byte       // the backing array of have while buf is nil
	counts   bool         // the caller only counts records, so blocks may share memory
	unhashed bool         // no fingerprint is computed while counting, so any comparison with it fails
	spans    []span       // reused for the spans of each new block
	have     []byte       // read and not consumed: a part of buf

	progress       // what was consumed
	next     int64 // the offset of the next record
	header   []string
	tail     bool // the last record ended with the file, so its line end must come next
	waits    wait // what the incomplete record in have lacks at the end of the file
}

// wait says what an incomplete record at the end of a file lacks.
type wait uint8

const (
	forNothing wait = iota
	forEnd
	forQuote
)

// ending says what to do about an incomplete record at the end of a file.
type ending uint8

const (
	growing ending = iota // wait for the rest
	overdue               // wait, but treat an open quote as an error if complete rows follow it
	final                 // the file is complete
)

// newCutter returns a cutter that reads a file as form says, or detects its dialect if form is nil.
func (r *reading) newCutter(path string, form *identity) *cutter {
	c := &cutter{reading: r, path: path, progress: newProgress()}
	if form != nil {
		c.form = *form
		c.fixed = true
		c.known = true
		c.form.at, c.form.quotes = fingerprint{}, slices.Clip(form.quotes)
	}
	return c
}

// verifyWhole is the size up to which all consumed bytes are compared whenever a file is attached.
const verifyWhole = 256 << 10

// attach opens the file at the cutter's position. It fails with *changed if the file no longer begins with the bytes
// that have been consumed.
func (c *cutter) attach(ctx context.Context) error {
	if c.s != nil {
		return nil
	}
	if !c.fixed { // the file may have grown since, and now show another dialect
		c.progress = newProgress()
		c.header = nil
		c.known = !c.detects()
	}
	return c.attachAt(ctx, c.fingerprint())
}

// attachAt opens the file after the bytes that fp covers.
func (c *cutter) attachAt(ctx context.Context, fp fingerprint) error {
	if !c.fixed {
		c.form.revision = len(c.earlier)
	}
	s, err := c.openRevision(c.path, c.form.revision)
	if err != nil {
		return err
	}
	if !c.fixed {
		c.form.dialect = dialect{revision: c.form.revision, encoding: c.encodingOf(s.head), version: filetree.VersionOf(s.info)}
		c.form.dialect = c.form.with(c.Source)
	}
	if err := c.form.checkVersion(s.info); err != nil {
		return errors.Join(err, s.close())
	}
	s.decode(c.form.encoding)
	isPlainObject := c.inBucket && s.r == s.f
	if isPlainObject && c.pos > 0 || c.hasOnlyGrown(s) {
		_, err = s.f.Seek(c.pos, io.SeekStart)
	} else {
		err = c.skipTo(ctx, s, fp)
	}
	if err != nil {
		if ch, ok := errors.AsType[*changed](err); ok {
			ch.revised = c.isRevised()
		}
		return errors.Join(err, s.close())
	}
	c.s = s
	c.info = s.info
	c.complete = s.complete
	c.have = nil
	return nil
}

// skipTo reads the bytes that fp covers. It takes the landmarks first, so that they cannot be those of later content.
func (c *cutter) skipTo(ctx context.Context, s *stream, fp fingerprint) error {
	var seen landmarks
	unseen := seen.set(s, fp.bytes)
	p, err := skip(ctx, s, fp, c.form.cr)
	if err := cmp.Or(err, unseen); err != nil {
		return err
	}
	c.progress = p
	c.seen = seen
	return nil
}

// isRevised reports whether the file is read with an earlier revision of the Container.
func (c *cutter) isRevised() bool { return c.form.revision < len(c.earlier) }

// hasOnlyGrown reports whether s is the large file that was attached before, with nothing but its end changed.
func (c *cutter) hasOnlyGrown(s *stream) bool {
	if c.pos <= verifyWhole || !s.seekable || c.complete || !os.SameFile(c.info, s.info) {
		return false
	}
	return (s.info.Size() > c.info.Size() || unchanged(c.info, s.info)) && c.seen.hold(s.f)
}

// unchanged reports whether two descriptions are of the same file, which was not written in between.
func unchanged(a, b os.FileInfo) bool {
	if filetree.VersionOf(a) != "" {
		return filetree.Same(a, b)
	}
	return a != nil && b != nil && os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// detach closes the file.
func (c *cutter) detach() error {
	if c.s == nil {
		return nil
	}
	err := c.s.close()
	c.s = nil
	c.have = nil
	c.buf = nil
	c.memory = nil
	c.rest = nil
	c.spans = nil
	return err
}

// skip reads the bytes that fp covers, and fails with *changed if they differ.
func skip(ctx context.Context, r io.Reader, fp fingerprint, cr bool) (progress, error) {
	p := newProgress()
	err := p.readTo(ctx, r, fp.bytes, cr, make([]byte, min(fp.bytes, 256<<10)))
	if err == nil && fp.bytes > 0 && p.fingerprint() != fp {
		err = &changed{at: fp, now: p.fingerprint()}
	}
	return p, err
}

// readTo consumes r up to byte end of the file, or to the end of the file if that comes first.
func (p *progress) readTo(ctx context.Context, r io.Reader, end int64, cr bool, buf []byte) error {
	for p.pos < end {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		n, err := r.Read(buf[:min(end-p.pos, int64(len(buf)))])
		p.add(buf[:n], cr)
		if errors.Is(err, io.EOF) || p.pos == end {
			break
		} else if err != nil {
			return err
		}
	}
	return nil
}

// landmarks are the hashes of the first and of the latest bytes that were read from a plain file. Comparing them shows
// cheaply that the file was truncated, even if it has been refilled since.
type landmarks [2]struct {
	at, size int64
	sum      uint64
}

const landmarkSize = 2 << 10

// set computes the landmarks of a file that has been read up to byte end.
func (l *landmarks) set(s *stream, end int64) error {
	if !s.seekable || end == 0 {
		return nil
	}
	buf := make([]byte, min(end, landmarkSize))
	for _, at := range [...]int64{0, end - int64(len(buf))} {
		if _, err := s.f.ReadAt(buf, at); errors.Is(err, io.EOF) {
			return &changed{at: fingerprint{bytes: end}}
		} else if err != nil {
			return err
		}
		l.note(at, buf)
	}
	return nil
}

// note updates the landmarks with data, which was read at the given position.
func (l *landmarks) note(at int64, data []byte) {
	n := min(len(data), landmarkSize)
	if at == 0 {
		l[0].size, l[0].sum = int64(n), xxhash.Sum64(data[:n])
	}
	l[1].at = at + int64(len(data)-n)
	l[1].size = int64(n)
	l[1].sum = xxhash.Sum64(data[len(data)-n:])
}

// hold reports whether a file still has the landmarks.
func (l *landmarks) hold(f io.ReaderAt) bool {
	var buf [landmarkSize]byte
	for _, m := range l {
		if m.size == 0 {
			continue
		}
		if _, err := f.ReadAt(buf[:m.size], m.at); err != nil || xxhash.Sum64(buf[:m.size]) != m.sum {
			return false
		}
	}
	return true
}

// resume moves a new cutter to offset next, after checking that the bytes before that offset match fp.
func (c *cutter) resume(ctx context.Context, next int64, fp fingerprint) error {
	if err := c.attachAt(ctx, fp); err != nil {
		return err
	}
	c.next = next
	if c.csv {
		h := c.newCutter(c.path, &c.form)
		_, err := h.cut(ctx, final)
		err = errors.Join(err, h.detach())
		if h.header == nil {
			return err
		}
		c.header = h.header
	}
	endsLine := c.last == '\n' || c.last == '\r' && c.form.cr
	c.tail = c.form.byLine() && c.container == nil && !endsLine
	if c.tail {
		if err := c.fill(ctx); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		_, _, err := c.endTail(c.have)
		return err
	}
	return nil
}

// moveTo puts a new cutter at the position of a detached one of the same file and dialect.
func (c *cutter) moveTo(at *cutter) {
	c.progress = at.progress
	c.next = at.next
	c.header = at.header
	c.tail = at.tail
	c.info = at.info
	c.complete = at.complete
	c.seen = at.seen
}

// fill reads until the buffer is full or the file ends, which is io.EOF. A file that grows may continue later.
func (c *cutter) fill(ctx context.Context) (err error) {
	for {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err := c.attach(ctx); err != nil {
			return err
		}
		if len(c.buf) == 0 {
			c.resize(max(c.bufferSize(), 2*len(c.have), int(c.form.head.bytes-c.pos)))
		}
		had := len(c.have)
		for err = nil; len(c.have) < len(c.buf) && err == nil; {
			var n int
			n, err = c.s.Read(c.buf[len(c.have):])
			c.have = c.buf[:len(c.have)+n]
		}
		if c.pos == 0 && had == 0 { // no earlier landmark would show a rewrite between two of those reads
			c.seen.note(0, c.have)
		}
		if !c.s.seekable || c.seen.hold(c.s.f) {
			if len(c.have) > had {
				c.seen.note(c.pos, c.have)
			}
			if err == nil || errors.Is(err, io.EOF) {
				return cmp.Or(c.checkHead(), err)
			}
			return err
		}
		// The file was rewritten while it was open. Attaching it again compares all that was consumed.
		if err := c.detach(); err != nil {
			return err
		}
	}
}

// checkHead fails with *changed if the file does not begin with the first records of the expected generation of a log.
// A rotation may have put another generation at the same path.
func (c *cutter) checkHead() error {
	if c.pos >= c.form.head.bytes {
		return nil
	}
	p := c.progress
	p.add(c.have[:min(int64(len(c.have)), c.form.head.bytes-c.pos)], false)
	if now := p.fingerprint(); now != c.form.head {
		return &changed{at: c.form.head, now: now}
	}
	return nil
}

// bufferSize returns the size of the next block, which is small for a small file.
func (c *cutter) bufferSize() int {
	left := c.s.info.Size() - c.pos
	if !c.s.seekable {
		left = 8 * c.s.info.Size()
	}
	if left < 0 || !c.s.seekable && c.pos > 0 {
		return c.block
	}
	return int(min(left+512, int64(c.block)))
}

func (c *cutter) resize(size int) {
	var buf []byte
	size = max(min(size, c.record+1), len(c.have))
	if size == c.block {
		c.memory = blockMemories.Get().(*blockMemory)
		if len(c.memory.buf) != size {
			c.memory.buf = make([]byte, size)
		}
		buf = c.memory.buf
	} else {
		c.memory, buf = nil, make([]byte, size)
	}
	c.buf, c.have = buf, buf[:copy(buf, c.have)]
}

// hasUncutRecord reports whether the bytes that have been read and not consumed include a part of a record. White space,
// blank CSV rows and the punctuation of a JSON array are none.
func (c *cutter) hasUncutRecord() bool {
	return slices.ContainsFunc(c.have, func(b byte) bool {
		isSeparator := c.csv && b == c.form.csv.Sep()
		isPunctuation := c.form.syntax == jsonArray && (b == '[' || b == ',' || b == ']')
		return !isSpace(b) && !isSeparator && !isPunctuation
	})
}

// findsNextRecord reports whether a record certainly follows the block that has just been cut. If the block has left
// nothing to show that, and the file can be read further, it fills the buffer for the next block.
func (c *cutter) findsNextRecord(ctx context.Context, canReadOn bool) bool {
	if canReadOn && !c.hasUncutRecord() {
		_ = c.fill(ctx) // the next cut finds the error again
	}
	return c.hasUncutRecord()
}

// cut returns the next records, at least one, or io.EOF if there is none. It returns any other error only after the
// records before it.
func (c *cutter) cut(ctx context.Context, end ending) (*block, error) {
	for {
		readErr := c.fill(ctx)
		if c.s == nil || displaced(readErr) || context.Cause(ctx) != nil {
			return nil, cmp.Or(context.Cause(ctx), readErr)
		}
		now := growing
		if errors.Is(readErr, io.EOF) {
			now = end
			if c.complete {
				now = final
			}
			if now == final && c.s.text != nil && c.s.text.partial {
				now, readErr = growing, errPartialCharacter
			}
		}
		full := len(c.have) > c.record
		if !c.known && (readErr != nil || full || sampled(c.have)) {
			if err := c.detect(errors.Is(readErr, io.EOF)); err != nil {
				return nil, err
			}
		}
		before := c.pos
		if c.known {
			b, err := c.take(now, full)
			if b != nil && !c.counts {
				b.isFollowed = c.findsNextRecord(ctx, readErr == nil)
			}
			if b != nil || err != nil {
				return b, err
			}
		}
		switch {
		case readErr != nil:
			return nil, readErr
		case c.pos > before:
		case full && c.container != nil:
			return nil, malformed(0, fmt.Errorf("a row of more than %d bytes", c.record), phrase.Plain("write the file without its largest values"))
		case full:
			return nil, malformed(c.lines+1, fmt.Errorf("a record of more than %d bytes at byte %d of the file", c.record, c.pos),
				phrase.Plain("check the file's line ends, and the settings line_end and layout"))
		default:
			c.resize(2 * len(c.buf))
		}
	}
}
