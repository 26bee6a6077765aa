package file

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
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
	version    string      // of an object
	gone, lost bool
	reported   bool
	committed  bool // some of its records have
}

// decoding is the part of a dialect that decides which bytes a fingerprint covers.
type decoding struct {
	encoding string
	revision int
}

func (d dialect) decoding() decoding { return decoding{d.encoding, d.revision} }

// generations returns a snapshot of all partitions, in partition order.
func (e *Emitter) generations() []*generation {
	all := e.unsortedGenerations()
	sorting.Sort(all, (*generation).compare)
	return all
}

func (e *Emitter) unsortedGenerations() []*generation {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := make([]*generation, 0, len(e.parts))
	for id, f := range e.parts { // order: the callers sort what they choose from
		g := &generation{f: f, id: id, location: f.location, info: cmp.Or(f.found, f.info), mark: f.mark, gone: f.gone, lost: f.lost}
		g.reported = f.reported
		g.committed = f.acked > 0
		if f.form != nil {
			g.decoding, g.head = f.form.decoding(), f.form.head
			g.version = f.form.version
			if f.form.at.bytes > g.mark.bytes { // a recorded range that has not been read again yet
				g.mark = f.form.at
			}
		}
		all = append(all, g)
	}
	return all
}

func (g *generation) compare(other *generation) int { return g.id.Compare(other.id) }

// beginning returns the shortest known fingerprint.
func (g *generation) beginning() fingerprint { return cmp.Or(g.head, g.mark) }

// position returns the longest known fingerprint.
func (g *generation) position() fingerprint {
	if g.head.bytes > g.mark.bytes {
		return g.head
	}
	return g.mark
}

// openAny opens a file and recognizes its compression by its content, even if the source would go by the name.
func (r *reading) openAny(path string, revision int) (*stream, error) {
	sniffing := *r
	sniffing.sniff = true
	return sniffing.openRevision(path, revision)
}

// holds reports whether the file at path starts with all that is known of a generation.
func (r *reading) holds(ctx context.Context, path string, g *generation) bool {
	for _, of := range []func(*generation) fingerprint{(*generation).beginning, (*generation).position} { // the shorter first
		if same, _ := r.startsWith(ctx, path, newPrefixIndex([]*generation{g}, of)); len(same) == 0 {
			return false
		}
	}
	return true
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
