package file

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"os"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

// generation is a snapshot of the fields of a partition by which its content can be recognized in any file.
type generation struct {
	f  *partition
	id batch.Partition
	location
	info os.FileInfo // the file in which the content was last seen
	decoding
	head, mark fingerprint // of the first records, and of all records read; either may be zero
	gone, lost bool
}

// decoding is the part of a dialect that decides which bytes a fingerprint covers.
type decoding struct {
	encoding string
	revision int
}

func (d dialect) decoding() decoding { return decoding{d.encoding, d.revision} }

// generations returns a snapshot of all partitions, in partition order.
func (e *Emitter) generations() []*generation {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := make([]*generation, 0, len(e.parts))
	for _, id := range sorting.Sorted(maps.Keys(e.parts), batch.Partition.Compare) {
		f := e.parts[id]
		g := &generation{f: f, id: id, location: f.location, info: cmp.Or(f.found, f.info), mark: f.mark, gone: f.gone, lost: f.lost}
		if f.form != nil {
			g.decoding, g.head = f.form.decoding(), f.form.head
			if f.form.at.bytes > g.mark.bytes { // a recorded range that has not been read again yet
				g.mark = f.form.at
			}
		}
		all = append(all, g)
	}
	return all
}

// beginning returns the shortest known fingerprint.
func (g *generation) beginning() fingerprint { return cmp.Or(g.head, g.mark) }

// position returns the longest known fingerprint.
func (g *generation) position() fingerprint {
	if g.head.bytes > g.mark.bytes {
		return g.head
	}
	return g.mark
}

// startsWith returns the generations that match the beginning of the file at path. The function of selects which
// fingerprint of each generation is compared. size is the number of bytes read: the length of the longest fingerprint,
// or of the file's content if that is shorter.
func (r *reading) startsWith(ctx context.Context, path string, gs []*generation, of func(*generation) fingerprint) (same []*generation, size int64) {
	byDecoding := map[decoding][]fingerprint{}
	for _, g := range gs {
		byDecoding[g.decoding] = append(byDecoding[g.decoding], of(g))
	}
	found := map[decoding]map[fingerprint]bool{}
	for d, fps := range byDecoding { // order: a map and a maximum are made
		var n int64
		found[d], n = r.prefixes(ctx, path, d, fps)
		size = max(size, n)
	}
	for _, g := range gs {
		if found[g.decoding][of(g)] {
			same = append(same, g)
		}
	}
	return same, size
}

// prefixes reads a file once, and returns the fingerprints that match its beginning and the number of bytes read. After
// a read error, it returns what it has found so far.
func (r *reading) prefixes(ctx context.Context, path string, d decoding, fps []fingerprint) (found map[fingerprint]bool, size int64) {
	s, err := r.openAny(path, d.revision)
	if err != nil {
		return nil, 0
	}
	defer s.close() //nolint:errcheck // nothing was written
	s.decode(d.encoding)
	sorting.Sort(fps, func(a, b fingerprint) int { return cmp.Compare(a.bytes, b.bytes) })
	found = map[fingerprint]bool{}
	p, buf := newProgress(), make([]byte, min(fps[len(fps)-1].bytes, 64<<10))
	for _, fp := range fps {
		if err := p.readTo(ctx, s, fp.bytes, false, buf); err != nil || p.pos < fp.bytes {
			break
		}
		if fp.bytes > 0 && p.fingerprint() == fp {
			found[fp] = true
		}
	}
	return found, p.pos
}

// openAny opens a file and recognizes its compression by its content, even if the source would go by the name.
func (r *reading) openAny(path string, revision int) (*stream, error) {
	sniffing := *r
	sniffing.sniff = true
	return sniffing.openRevision(path, revision)
}

// isPrefix reports whether the content of the file at long starts with all that can be read of the file at short.
func (r *reading) isPrefix(ctx context.Context, short, long string) bool {
	a, err := r.open(short)
	if err != nil {
		return isDamage(err)
	}
	defer a.close() //nolint:errcheck // nothing was written
	b, err := r.open(long)
	if err != nil {
		return false
	}
	defer b.close() //nolint:errcheck // nothing was written
	bufA, bufB := make([]byte, 16<<10), make([]byte, 16<<10)
	for ctx.Err() == nil {
		n, err := a.Read(bufA)
		if _, err := io.ReadFull(b, bufB[:n]); err != nil || !bytes.Equal(bufA[:n], bufB[:n]) {
			return false
		}
		if err != nil {
			return isDamage(err) || errors.Is(err, io.EOF)
		}
	}
	return false
}
