package file

import (
	"bufio"
	"bytes"
	"context"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/client/archive"
)

// tag is the key under which the archive finds a file by its content. Tags sort by kind, and then by length.
type tag struct {
	tagKind
	fingerprint
}

// tagKind says how a file must be read to compute a tag.
type tagKind struct {
	decoding
	byLine bool // the fingerprint ends with a line
	isHead bool // it covers only the first records of a log, which many logs may share
}

func (k tagKind) encode() []byte {
	b := enc.AppendKeyString(nil, k.encoding)
	b = enc.AppendUvarint(b, uint64(k.revision))
	b = enc.AppendBool(b, k.byLine)
	return enc.AppendBool(b, k.isHead)
}

func (t tag) encode() string {
	b := enc.AppendUint64(t.tagKind.encode(), uint64(t.bytes))
	return string(enc.AppendUint64(b, t.sum))
}

func decodeTag(text string) (t tag, _ error) {
	r := enc.NewReader([]byte(text))
	t.encoding = r.KeyString()
	t.revision = int(r.Uvarint())
	t.byLine = r.Bool()
	t.isHead = r.Bool()
	t.bytes = int64(r.Uint64())
	t.sum = r.Uint64()
	if err := r.Done(); err != nil {
		return t, fmt.Errorf("the fingerprint %x of a deleted file: %w", text, err)
	}
	return t, nil
}

// tagsOf returns the tags of a position: one for all that is known of the file, and one for the first records of a log.
func (r *reading) tagsOf(p batch.Position) (tags []string) {
	id, _ := parseIdentity(p.Identity) // restore has checked it, or Plan has written it
	kind := tagKind{decoding: id.decoding(), byLine: r.container == nil && id.byLine()}
	known := id.at
	if id.head.bytes > known.bytes {
		known = id.head
	}
	if known.bytes > 0 {
		tags = append(tags, tag{kind, known}.encode())
	}
	if id.version != "" && p.Next > 0 {
		tags = append(tags, versionTag(id.version))
	}
	if id.head.bytes > 0 && id.head != known {
		kind.isHead = true
		tags = append(tags, tag{kind, id.head}.encode())
	}
	return tags
}

// versionKind is the kind of the tags that stand for the version of an object, and not for its bytes.
var versionKind = tagKind{decoding: decoding{encoding: "version"}}

func versionTag(version string) string {
	return tag{versionKind, fingerprint{sum: xxhash.Sum64String(version)}}.encode()
}

// findTagged returns the partitions that have a tag which matches the beginning of a file.
func (r *reading) findTagged(
	ctx context.Context, path string, index archive.Index, withHeads bool,
) (all []batch.Partition, _ error) {
	for from := ""; ; {
		text, found := index.Next(from)
		if !found {
			return all, nil
		}
		first, err := decodeTag(text)
		if err != nil {
			return nil, err
		}
		from = string(enc.PrefixEnd(first.tagKind.encode()))
		if first.isHead && !withHeads {
			continue
		}
		if first.tagKind == versionKind {
			all = append(all, index.Tagged(versionTag(r.versionAt(path)))...)
			continue
		}
		more, err := r.findOfKind(ctx, path, index, first)
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
}

// findOfKind is findTagged for the tags of one kind, of which next is the first. It advances in the file and in the
// index by turns, so the number of seeks is bounded by the file, however many tags there are. Like matchPrefixes, it
// leaves a read error to the worker that opens the file.
func (r *reading) findOfKind(ctx context.Context, path string, index archive.Index, next tag) (all []batch.Partition, _ error) {
	kind := next.tagKind
	s, err := r.openAny(path, kind.revision)
	if err != nil {
		return nil, nil
	}
	defer s.close() //nolint:errcheck // nothing was written
	s.decode(kind.encoding)
	file := prefixReader{r: bufio.NewReaderSize(s, 16<<10), progress: newProgress()}
	for next.tagKind == kind && file.advanceTo(ctx, max(next.bytes, file.pos+1)) {
		if kind.byLine {
			file.finishLine()
		}
		here := tag{kind, file.fingerprint()}.encode()
		text, found := index.Next(here)
		if !found {
			break
		}
		if text == here {
			all = append(all, index.Tagged(here)...)
		}
		if next, err = decodeTag(text); err != nil {
			return nil, err
		}
	}
	return all, context.Cause(ctx)
}

// prefixReader computes the fingerprints of ever longer beginnings of a file.
type prefixReader struct {
	r *bufio.Reader
	progress
}

// peek returns the next bytes, or none at the end of the file.
func (p *prefixReader) peek() []byte {
	_, _ = p.r.Peek(1) // after an error, nothing is buffered
	b, _ := p.r.Peek(p.r.Buffered())
	return b
}

func (p *prefixReader) take(b []byte) {
	p.add(b, false)
	_, _ = p.r.Discard(len(b)) // they are buffered
}

// advanceTo reads up to a length, and reports whether the file has that many bytes.
func (p *prefixReader) advanceTo(ctx context.Context, length int64) bool {
	for p.pos < length {
		b := p.peek()
		if len(b) == 0 || ctx.Err() != nil {
			return false
		}
		p.take(b[:min(int64(len(b)), length-p.pos)])
	}
	return true
}

// finishLine reads up to the next line end, unless it has just passed one. A last line may have been read without its end.
func (p *prefixReader) finishLine() {
	if p.last == '\n' || p.last == '\r' {
		return
	}
	for b := p.peek(); len(b) > 0; b = p.peek() {
		if end := bytes.IndexAny(b, "\r\n"); end >= 0 {
			p.take(b[:end])
			return
		}
		p.take(b)
	}
}
