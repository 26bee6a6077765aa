package execute

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
)

// A merge holds an entry of each run, and each of its passes rewrites all entries. So a sorter writes a wide entry to a
// file once, and sorts a stub in its place. A stub has the location of the entry, and its key up to one byte beyond
// maxSortedKey. That orders it correctly, except among the stubs with the same cut key, which are compared on disk.

const (
	maxSortedKey   = 16 << 10
	maxSortedValue = 64 << 10
	tagStub        = 0x80 // added to the tag of the entry
)

func isWide(e spill.Entry) bool { return isCut(e.Key) || len(e.Value) > maxSortedValue }

// isCut reports whether a stub may have only the start of a key.
func isCut(key []byte) bool { return len(key) > maxSortedKey }

// wideFile holds the wide entries of a run.
type wideFile struct {
	file   spill.File
	size   int64
	chunks [2][maxSortedKey]byte // for compare
	memory account
}

// location is where a wideFile has the key of an entry, and then its value.
type location struct {
	offset     int64
	key, value int // their lengths
	tag        byte
}

func (r *run) wideFile() *wideFile {
	if r.wide == nil {
		r.large = true
		r.wide = &wideFile{file: r.limits.NewFile(), memory: account{run: r}}
		r.wide.memory.set(inMemory)
	}
	return r.wide
}

// close does nothing for a nil f.
func (f *wideFile) close() {
	if f != nil {
		_ = f.file.Close() // its content is no longer needed
	}
}

// store writes an entry, and returns its stub.
func (f *wideFile) store(e spill.Entry) (spill.Entry, error) {
	stub := spill.Entry{Tag: e.Tag | tagStub, Key: e.Key[:min(len(e.Key), maxSortedKey+1)]}
	stub.Value = binary.BigEndian.AppendUint64(nil, uint64(f.size))
	for _, part := range [][]byte{e.Key, e.Value} {
		if _, err := f.file.Write(part); err != nil {
			return stub, err
		}
		f.size += int64(len(part))
		stub.Value = binary.BigEndian.AppendUint64(stub.Value, uint64(len(part)))
	}
	return stub, f.memory.run.progress((len(e.Key) + len(e.Value)) / bytesPerWork)
}

func locationOf(stub spill.Entry) location {
	field := func(i int) uint64 { return binary.BigEndian.Uint64(stub.Value[8*i:]) }
	return location{offset: int64(field(0)), key: int(field(1)), value: int(field(2)), tag: stub.Tag &^ tagStub}
}

func (f *wideFile) read(b []byte, offset int64) error {
	if n, err := f.file.ReadAt(b, offset); n < len(b) {
		return diskError(err)
	}
	return f.memory.run.progress(len(b) / bytesPerWork)
}

// compare compares the keys of two entries whose stubs have the same cut key.
func (f *wideFile) compare(a, b location) (int, error) {
	common := min(a.key, b.key)
	for at := maxSortedKey; at < common; at += maxSortedKey {
		n := min(maxSortedKey, common-at)
		x, y := f.chunks[0][:n], f.chunks[1][:n]
		if err := cmp.Or(f.read(x, a.offset+int64(at)), f.read(y, b.offset+int64(at))); err != nil {
			return 0, err
		}
		if order := bytes.Compare(x, y); order != 0 {
			return order, nil
		}
	}
	return cmp.Compare(a.key, b.key), nil
}

// entryParts says what the reader of a sorter needs of the entries.
type entryParts uint8

const (
	keysAndValues entryParts = iota
	valuesOnly
)

// restorer replaces the stubs among sorted entries.
type restorer struct {
	file  *wideFile
	parts entryParts
	take  func(spill.Entry) error

	cutKey []byte
	tied   []location // the latest stubs, if they have cutKey
	data   []byte
	memory account
}

func (r *restorer) add(e spill.Entry) error {
	if len(r.tied) > 0 && !bytes.Equal(e.Key, r.cutKey) {
		if err := r.flush(); err != nil {
			return err
		}
	}
	switch {
	case e.Tag&tagStub == 0:
		return r.take(e)
	case !isCut(e.Key):
		return r.restore(locationOf(e))
	}
	r.cutKey = append(r.cutKey[:0], e.Key...)
	r.tied = append(r.tied, locationOf(e))
	return r.pin(len(r.data))
}

func (r *restorer) pin(data int) error {
	const perLocation = 32
	return r.memory.pin(data+perLocation*cap(r.tied), aSortedRow)
}

// flush passes on the entries of the tied stubs.
func (r *restorer) flush() (err error) {
	slices.SortStableFunc(r.tied, func(a, b location) (order int) {
		if err == nil {
			order, err = r.file.compare(a, b)
		}
		return order
	})
	for i := 0; err == nil && i < len(r.tied); i++ {
		err = r.restore(r.tied[i])
	}
	r.tied = r.tied[:0]
	return err
}

func (r *restorer) restore(at location) error {
	if r.parts == valuesOnly {
		at.offset += int64(at.key)
		at.key = 0
	}
	size := at.key + at.value
	if err := r.pin(size); err != nil {
		return err
	}
	r.data = slices.Grow(r.data[:0], size)[:size]
	if err := r.file.read(r.data, at.offset); err != nil {
		return err
	}
	return r.take(spill.Entry{Tag: at.tag, Key: r.data[:at.key], Value: r.data[at.key:]})
}
