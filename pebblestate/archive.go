package pebblestate

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/txstate"
)

var _ archive.Store = store{}

// The archive of a source has two sections.
const (
	archivedByName = 0x01 // topic, number
	archivedByTag  = 0x02 // tag, topic, number
)

// keyHasArchive is among the positions, with a version that earlier releases refuse. They would ignore the archive, and
// read a file that returns from its beginning.
var keyHasArchive = positionKey(batch.Partition{})

const archiveVersion = 2

func archivePrefix(source string) []byte { return enc.AppendKeyString([]byte{kindArchive}, source) }

func namesPrefix(source string) []byte { return append(archivePrefix(source), archivedByName) }

func archivedTopicPrefix(source, topic string) []byte {
	return enc.AppendKeyString(namesPrefix(source), topic)
}

func archivedKey(p batch.Partition) []byte {
	return enc.AppendKeyInt32(archivedTopicPrefix(p.Source, p.Topic), p.Number)
}

func tagsPrefix(source string) []byte { return append(archivePrefix(source), archivedByTag) }

func tagKey(p batch.Partition, tag string) []byte {
	k := enc.AppendKeyString(tagsPrefix(p.Source), tag)
	k = enc.AppendKeyString(k, p.Topic)
	return enc.AppendKeyInt32(k, p.Number)
}

func appendArchived(b []byte, e *archive.Entry) []byte {
	b = enc.AppendList(b, e.Tags, enc.AppendString)
	return appendPosition(b, &e.SavedPosition)
}

// decodeArchived decodes a key of archivedByName and its value.
func decodeArchived(db *DB, key, value []byte) (e archive.Entry, _ error) {
	k := enc.NewReader(key[1:])
	source := k.KeyString()
	k.Byte()
	p := batch.Partition{Source: source, Topic: k.KeyString(), Number: k.KeyInt32()}
	v := enc.NewReader(value)
	e.Tags = readSlice(v, 1, v.String)
	err := errors.Join(k.Done(), v.Err())
	if err == nil {
		e.SavedPosition, err = decodePosition(positionKey(p), v.Rest())
	}
	if err != nil {
		return e, db.undecodable(fmt.Sprintf("the archived position with key %x", key), err)
	}
	return e, nil
}

func iterateBelow(ctx context.Context, db *DB, v *version, prefix []byte) (*pebble.Iterator, error) {
	it, err := snapshotOf(v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: prefix, UpperBound: enc.PrefixEnd(prefix)})
	return it, db.failedRead(err)
}

// readBelow calls read with an iterator over the keys that have a prefix.
func readBelow(ctx context.Context, db *DB, prefix []byte, read func(*pebble.Iterator) error) error {
	v, err := db.acquire()
	if err != nil {
		return err
	}
	defer db.release(v)
	it, err := iterateBelow(ctx, db, v, prefix)
	if err != nil {
		return err
	}
	return db.closed(it, read(it))
}

// archivedEntry looks up a partition. Nearly all lookups are for new files, which the Bloom filters answer.
func (s store) archivedEntry(p batch.Partition) (e archive.Entry, found bool, _ error) {
	v, err := s.db.acquire()
	if err != nil {
		return e, false, err
	}
	defer s.db.release(v)
	key := archivedKey(p)
	value, closer, err := snapshotOf(v).Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return e, false, nil
	}
	if err != nil {
		return e, false, s.db.failedRead(err)
	}
	e, err = decodeArchived(s.db, key, value)
	err = s.db.closed(closer, err)
	return e, err == nil, err
}

func (s store) Archived(_ context.Context, p batch.Partition) (txstate.SavedPosition, bool, error) {
	e, found, err := s.archivedEntry(p)
	return e.SavedPosition, found, err
}

func (s store) LastArchived(ctx context.Context, source, topic string) (_ txstate.SavedPosition, found bool, _ error) {
	var e archive.Entry
	err := readBelow(ctx, s.db, archivedTopicPrefix(source, topic), func(it *pebble.Iterator) (err error) {
		found = it.Last()
		if found {
			e, err = decodeArchived(s.db, it.Key(), it.Value())
		}
		return err
	})
	return e.SavedPosition, found && err == nil, err
}

func (s store) NextArchived(ctx context.Context, source, from string) (_ txstate.SavedPosition, found bool, _ error) {
	var e archive.Entry
	err := readBelow(ctx, s.db, namesPrefix(source), func(it *pebble.Iterator) (err error) {
		found = it.SeekGE(archivedTopicPrefix(source, from))
		if found {
			e, err = decodeArchived(s.db, it.Key(), it.Value())
		}
		return err
	})
	return e.SavedPosition, found && err == nil, err
}

func (s store) HasArchive(ctx context.Context, source string) (has bool, _ error) {
	err := readBelow(ctx, s.db, archivePrefix(source), func(it *pebble.Iterator) error {
		has = it.First()
		return nil
	})
	return has, err
}

func (s store) AllArchived(ctx context.Context) (all []txstate.SavedPosition, _ error) {
	err := readBelow(ctx, s.db, []byte{kindArchive}, func(it *pebble.Iterator) error {
		for it.First(); it.Valid(); it.Next() {
			key := enc.NewReader(it.Key()[1:])
			key.KeyString()
			if key.Byte() == archivedByTag {
				continue
			}
			e, err := decodeArchived(s.db, it.Key(), it.Value())
			if err != nil {
				return err
			}
			all = append(all, e.SavedPosition)
		}
		return nil
	})
	return all, err
}

func (s store) Archive(ctx context.Context, entries []archive.Entry) error {
	return s.write(ctx, func(w *writer) (func(), error) {
		for i := range entries {
			earlier, _, err := s.archivedEntry(entries[i].Partition)
			if err == nil {
				err = w.putArchived(&entries[i], earlier.Tags)
			}
			if err != nil {
				return nil, err
			}
		}
		return func() {}, w.set(keyHasArchive, []byte{archiveVersion})
	})
}

// putArchived archives a position. earlierTags are those with which the partition has been archived before.
func (w *writer) putArchived(e *archive.Entry, earlierTags []string) error {
	for _, tag := range earlierTags {
		if err := w.delete(tagKey(e.Partition, tag)); err != nil {
			return err
		}
	}
	for _, tag := range e.Tags {
		if err := w.set(tagKey(e.Partition, tag), nil); err != nil {
			return err
		}
	}
	if err := w.delete(positionKey(e.Partition)); err != nil {
		return err
	}
	return w.set(archivedKey(e.Partition), appendArchived(nil, e))
}

// SetCurrent leaves the archived positions in place. The current ones take precedence, as they do after any other write.
func (s store) SetCurrent(ctx context.Context, positions []txstate.SavedPosition) error {
	return s.write(ctx, func(w *writer) (func(), error) {
		for i := range positions {
			if err := w.set(positionKey(positions[i].Partition), appendPosition(nil, &positions[i])); err != nil {
				return nil, err
			}
		}
		return func() {}, nil
	})
}

// migrateArchive is migratePositions for the archive.
func (w *writer) migrateArchive(ctx context.Context, sources map[string]string, v *version) error {
	// All deletions come first, because two sources may swap their names.
	for from, to := range sources { // order: deletions commute
		for _, source := range []string{from, to} {
			if err := w.eachArchived(ctx, v, source, func(key, _ []byte) error { return w.delete(key) }); err != nil {
				return err
			}
		}
	}
	for from, to := range sources { // order: the keys are distinct
		old := len(archivePrefix(from))
		move := func(key, value []byte) error { return w.set(append(archivePrefix(to), key[old:]...), value) }
		if err := w.eachArchived(ctx, v, from, move); err != nil {
			return err
		}
	}
	return nil
}

// eachArchived calls f with each key and value in the archive of a source.
func (w *writer) eachArchived(ctx context.Context, v *version, source string, f func(key, value []byte) error) error {
	it, err := iterateBelow(ctx, w.db, v, archivePrefix(source))
	if err != nil {
		return err
	}
	for it.First(); it.Valid() && err == nil; it.Next() {
		err = f(it.Key(), it.Value())
	}
	return w.db.closed(it, err)
}

// tagIndex implements archive.Index.
type tagIndex struct {
	db      *DB
	version *version
	it      *pebble.Iterator
	source  string
	prefix  []byte
	key     []byte // of the last seek
	err     error
}

func (s store) OpenIndex(ctx context.Context, source string) (archive.Index, error) {
	v, err := s.db.acquire()
	if err != nil {
		return nil, err
	}
	x := &tagIndex{db: s.db, version: v, source: source, prefix: tagsPrefix(source)}
	if x.it, err = iterateBelow(ctx, s.db, v, x.prefix); err != nil {
		s.db.release(v)
		return nil, err
	}
	return x, nil
}

// seek moves to the first key of a tag, or of a later one. It keeps the iterator's error, which a seek would reset.
func (x *tagIndex) seek(tag string) bool {
	if x.err == nil {
		x.err = x.db.failedRead(x.it.Error())
	}
	x.key = enc.AppendKeyString(append(x.key[:0], x.prefix...), tag)
	return x.err == nil && x.it.SeekGE(x.key)
}

// decode returns the parts of the iterator's key.
func (x *tagIndex) decode() (tag string, p batch.Partition) {
	r := enc.NewReader(x.it.Key()[len(x.prefix):])
	tag = r.KeyString()
	p = batch.Partition{Source: x.source, Topic: r.KeyString(), Number: r.KeyInt32()}
	if err := r.Done(); err != nil {
		x.err = x.db.undecodable(fmt.Sprintf("the archive's key %x", x.it.Key()), err)
	}
	return tag, p
}

func (x *tagIndex) Next(from string) (string, bool) {
	if !x.seek(from) {
		return "", false
	}
	tag, _ := x.decode()
	return tag, x.err == nil
}

func (x *tagIndex) Tagged(tag string) (all []batch.Partition) {
	for ok := x.seek(tag); ok && bytes.HasPrefix(x.it.Key(), x.key); ok = x.it.Next() {
		_, p := x.decode()
		if x.err != nil {
			return nil
		}
		all = append(all, p)
	}
	return all
}

func (x *tagIndex) Close() error {
	defer x.db.release(x.version)
	return x.db.closed(x.it, x.err)
}
