package pebblestate

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// The first byte of a value is its version, so that a later version can add fields and still read older values.
const (
	// plainVersion and the next two are from early builds, which did not count filtered rows.
	plainVersion     = 1
	importVersion    = 2 // adds Imported to plainVersion
	migrationVersion = 3 // adds Migrated to plainVersion
	// countedVersion adds Imported, Migrated and Counts.Filtered to plainVersion.
	countedVersion = 4
	// sinkVersion adds Sinks and a checksum.
	sinkVersion = 5
	// deadVersion adds Counts.Dead before the checksum. The first release writes it.
	deadVersion = 6
	// entryVersion adds Semantics, Drain and Refusals before the checksum.
	entryVersion = 7
	// correctedVersion adds Corrected before the checksum. Only entries that name a correction have it.
	correctedVersion = 8
	// heldVersion adds HeldSinks before the checksum. Only entries that hold back a sink's output have it.
	heldVersion = 9
	// suspendedVersion adds Suspensions before the checksum. Only entries that skip an operator have it.
	suspendedVersion = 10
	// keptVersion adds SinkDigest.Kept and Calls before the checksum. Only entries that need either have it.
	keptVersion = 11
	// clocksVersion adds Advanced, HeldClocks, Skipped, Uncombined, Deleted, Active and ResetSinks before the checksum.
	// Only entries that need one of them have it.
	clocksVersion = 12
	// schemasVersion adds the UnknownSchemas of each range before the checksum. Only entries that need it have it.
	schemasVersion = 13
	// filesVersion adds HeldWatermarks before the checksum. Only entries that need it have it.
	filesVersion = 14
	// stampsVersion adds ReadThrough and Watermark.Followed before the checksum. Only entries that need either have it.
	stampsVersion = 15

	positionVersion = 1
	staticVersion   = 1
)

func readVersion(r *enc.Reader, what string, known byte) error {
	if v := r.Byte(); r.Err() == nil && v != known {
		return fmt.Errorf("%w: %s of version %d, version %d is known", enc.ErrMalformed, what, v, known)
	}
	return r.Err()
}

func appendPartition(b []byte, p batch.Partition) []byte {
	b = enc.AppendString(b, p.Source)
	b = enc.AppendString(b, p.Topic)
	return enc.AppendVarint(b, int64(p.Number))
}

func readPartition(r *enc.Reader) batch.Partition {
	return batch.Partition{Source: r.String(), Topic: r.String(), Number: r.Int32()}
}

// versionOf returns the lowest version that has all fields of e, so that earlier releases can read most entries.
func versionOf(e *txstate.Entry) byte {
	switch {
	case e.ReadThrough != 0, slices.ContainsFunc(e.Watermarks, func(w txstate.Watermark) bool { return w.Followed }):
		return stampsVersion
	case len(e.HeldWatermarks) > 0:
		return filesVersion
	case slices.ContainsFunc(e.Ranges, func(r txstate.RangeEntry) bool { return r.UnknownSchemas != "" }):
		return schemasVersion
	case len(e.Advanced) > 0, len(e.HeldClocks) > 0, len(e.Skipped) > 0, len(e.Uncombined) > 0, len(e.Deleted) > 0,
		len(e.Active) > 0, len(e.ResetSinks) > 0:
		return clocksVersion
	case slices.ContainsFunc(e.Sinks, func(s txstate.SinkDigest) bool { return s.Kept }), len(e.Calls) > 0:
		return keptVersion
	case len(e.Suspensions) > 0:
		return suspendedVersion
	case len(e.HeldSinks) > 0:
		return heldVersion
	case len(e.Corrected) > 0:
		return correctedVersion
	}
	return entryVersion
}

func appendEntry(b []byte, e *txstate.Entry) []byte {
	begin := len(b)
	version := versionOf(e)
	b = append(b, version)
	b = enc.AppendUvarint(b, uint64(e.Txid))
	b = enc.AppendUvarint(b, uint64(e.Attempt.Epoch))
	b = enc.AppendUvarint(b, uint64(e.Attempt.N))
	b = enc.AppendUvarint(b, uint64(e.Attempts))
	b = enc.AppendTime(b, e.Time)
	b = enc.AppendUint64(b, e.Seed)
	b = enc.AppendUint64(b, e.Chain)
	b = enc.AppendUint64(b, e.Plan)
	b = enc.AppendString(b, e.Build)
	b = enc.AppendBool(b, e.Reset)
	b = enc.AppendTime(b, e.Committed)
	for _, d := range [...]time.Duration{e.Took.Plan, e.Took.Read, e.Took.Process, e.Took.Commit} {
		b = enc.AppendVarint(b, int64(d))
	}
	for _, n := range [...]int64{e.Counts.Read, e.Counts.Rejected, e.Counts.Late, e.Counts.Future} {
		b = enc.AppendVarint(b, n)
	}
	b = enc.AppendUvarint(b, uint64(len(e.Ranges)))
	for i := range e.Ranges {
		g := &e.Ranges[i]
		b = appendPartition(b, g.Partition)
		b = enc.AppendVarint(b, g.Start)
		b = enc.AppendVarint(b, g.End)
		b = enc.AppendString(b, g.Identity)
		b = enc.AppendVarint(b, int64(g.LeaderEpoch))
		b = enc.AppendVarint(b, g.Records)
		b = enc.AppendVarint(b, g.Bytes)
		b = enc.AppendUint64(b, g.Digest)
		b = enc.AppendVarint(b, g.EventTime)
	}
	b = enc.AppendUvarint(b, uint64(len(e.Idle)))
	for _, p := range e.Idle {
		b = appendPartition(b, p)
	}
	b = enc.AppendUvarint(b, uint64(len(e.Joined)))
	for _, p := range e.Joined {
		b = appendPartition(b, p.Partition)
		b = enc.AppendVarint(b, p.Next)
		b = enc.AppendString(b, p.Identity)
		b = enc.AppendVarint(b, int64(p.LeaderEpoch))
	}
	b = enc.AppendUvarint(b, uint64(len(e.Watermarks)))
	for _, w := range e.Watermarks {
		b = enc.AppendString(b, w.Source)
		b = enc.AppendVarint(b, w.Time)
	}
	b = enc.AppendUvarint(b, uint64(len(e.States)))
	for _, s := range e.States {
		b = enc.AppendString(b, s.State)
		b = enc.AppendVarint(b, s.Writes)
		b = enc.AppendUint64(b, s.Digest)
	}
	b = enc.AppendUvarint(b, uint64(len(e.Statics)))
	for _, s := range e.Statics {
		b = enc.AppendString(b, s.Name)
		b = enc.AppendVarint(b, s.Rows)
		b = enc.AppendUint64(b, s.Digest)
	}
	b = enc.AppendString(b, e.Imported)
	b = enc.AppendUvarint(b, uint64(len(e.Migrated)))
	for _, m := range e.Migrated {
		b = enc.AppendString(b, m)
	}
	b = enc.AppendVarint(b, e.Counts.Filtered)
	b = enc.AppendUvarint(b, uint64(len(e.Sinks)))
	for _, s := range e.Sinks {
		b = enc.AppendString(b, s.Sink)
		b = enc.AppendVarint(b, s.Records)
		b = enc.AppendUint64(b, s.Chain)
	}
	b = enc.AppendVarint(b, e.Counts.Dead)
	b = enc.AppendUvarint(b, uint64(e.Semantics))
	b = enc.AppendList(b, e.Drain, appendAdvance)
	b = enc.AppendUvarint(b, uint64(len(e.Refusals)))
	for i := range e.Refusals {
		b = appendRefusal(b, &e.Refusals[i])
	}
	if version >= correctedVersion {
		b = enc.AppendList(b, e.Corrected, enc.AppendString)
	}
	if version >= heldVersion {
		b = enc.AppendList(b, e.HeldSinks, enc.AppendString)
	}
	if version >= suspendedVersion {
		b = enc.AppendList(b, e.Suspensions, func(b []byte, s txstate.Suspension) []byte {
			return enc.AppendString(enc.AppendString(b, s.Operator), s.Cause)
		})
	}
	if version >= keptVersion {
		for _, s := range e.Sinks {
			b = enc.AppendBool(b, s.Kept)
		}
		b = enc.AppendList(b, e.Calls, appendCall)
	}
	if version >= clocksVersion {
		b = enc.AppendList(b, e.Advanced, appendAdvance)
		b = enc.AppendList(b, e.HeldClocks, func(b []byte, c batch.HeldClock) []byte {
			return enc.AppendVarint(enc.AppendString(b, c.Source), c.Time)
		})
		b = enc.AppendList(b, e.Skipped, func(b []byte, at txstate.Location) []byte {
			return enc.AppendVarint(appendPartition(b, at.Partition), at.Offset)
		})
		b = enc.AppendList(b, e.Uncombined, enc.AppendString)
		b = enc.AppendList(b, e.Deleted, appendDeletion)
		b = enc.AppendList(b, e.Active, appendPartition)
		b = enc.AppendList(b, e.ResetSinks, enc.AppendString)
	}
	if version >= schemasVersion {
		for i := range e.Ranges {
			b = enc.AppendString(b, e.Ranges[i].UnknownSchemas)
		}
	}
	if version >= filesVersion {
		b = enc.AppendList(b, e.HeldWatermarks, func(b []byte, w batch.HeldWatermark) []byte {
			return enc.AppendVarint(enc.AppendVarint(enc.AppendString(b, w.Source), w.Time), w.Steps)
		})
	}
	if version >= stampsVersion {
		b = enc.AppendVarint(b, e.ReadThrough)
		for _, w := range e.Watermarks {
			b = enc.AppendBool(b, w.Followed)
		}
	}
	return enc.AppendUint64(b, xxhash.Sum64(b[begin:]))
}

func appendAdvance(b []byte, a batch.Advance) []byte {
	return enc.AppendVarint(enc.AppendString(b, a.Source), a.Time)
}

func appendCall(b []byte, c txstate.CallDigest) []byte {
	b = enc.AppendString(enc.AppendString(b, c.Call), c.Shape)
	return enc.AppendUint64(enc.AppendVarint(enc.AppendVarint(b, c.Keys), c.Bytes), c.Digest)
}

func readCall(r *enc.Reader) txstate.CallDigest {
	return txstate.CallDigest{Call: r.String(), Shape: r.String(), Keys: r.Varint(), Bytes: r.Varint(), Digest: r.Uint64()}
}

func appendRefusal(b []byte, f *txstate.Refusal) []byte {
	b = enc.AppendString(enc.AppendString(enc.AppendString(b, f.Sink), f.State), f.Cause)
	b = enc.AppendUint64(enc.AppendVarint(appendPartition(b, f.Task), f.Index), f.Digest)
	return enc.AppendString(enc.AppendString(b, f.Key), f.Value)
}

func readRefusal(r *enc.Reader) txstate.Refusal {
	return txstate.Refusal{
		Sink: r.String(), State: r.String(), Cause: r.String(),
		Task: readPartition(r), Index: r.Varint(), Digest: r.Uint64(),
		Key: r.String(), Value: r.String(),
	}
}

// checksumSize is the length of the checksum at the end of an entry. The checksum covers all fields, whereas the chain
// covers only the batch's input and results.
const checksumSize = 8

func decodeEntry(b []byte) (txstate.Entry, error) {
	var e txstate.Entry
	r := enc.NewReader(b)
	version := r.Byte()
	if r.Err() == nil && (version < plainVersion || version > stampsVersion) {
		return e, fmt.Errorf("%w: ledger entry of version %d, versions %d to %d are known",
			enc.ErrMalformed, version, plainVersion, stampsVersion)
	}
	if version >= sinkVersion {
		end := len(b) - checksumSize
		if end < 1 || binary.BigEndian.Uint64(b[end:]) != xxhash.Sum64(b[:end]) {
			return e, fmt.Errorf("%w: the checksum of the ledger entry is wrong", enc.ErrMalformed)
		}
		r = enc.NewReader(b[1:end])
	}
	e.Txid = batch.Txid(r.Uvarint())
	e.Attempt = batch.Attempt{Epoch: batch.Epoch(r.Uvarint()), N: r.Uint32()}
	e.Attempts = r.Uint32()
	e.Time = r.Time()
	e.Seed = r.Uint64()
	e.Chain = r.Uint64()
	e.Plan = r.Uint64()
	e.Build = r.String()
	e.Reset = r.Bool()
	e.Committed = r.Time()
	for _, d := range [...]*time.Duration{&e.Took.Plan, &e.Took.Read, &e.Took.Process, &e.Took.Commit} {
		*d = time.Duration(r.Varint())
	}
	for _, n := range [...]*int64{&e.Counts.Read, &e.Counts.Rejected, &e.Counts.Late, &e.Counts.Future} {
		*n = r.Varint()
	}
	e.Ranges = readSlice(r, 19, func() (g txstate.RangeEntry) {
		g.Partition = readPartition(r)
		g.Start, g.End = r.Varint(), r.Varint()
		g.Identity, g.LeaderEpoch = r.String(), r.Int32()
		g.Records = r.Varint()
		g.Bytes = r.Varint()
		g.Digest = r.Uint64()
		g.EventTime = r.Varint()
		return g
	})
	e.Idle = readSlice(r, 3, func() batch.Partition { return readPartition(r) })
	e.Joined = readSlice(r, 6, func() batch.Position {
		return batch.Position{Partition: readPartition(r), Next: r.Varint(), Identity: r.String(), LeaderEpoch: r.Int32()}
	})
	e.Watermarks = readSlice(r, 2, func() txstate.Watermark { return txstate.Watermark{Source: r.String(), Time: r.Varint()} })
	e.States = readSlice(r, 10, func() txstate.StateDigest {
		return txstate.StateDigest{State: r.String(), Writes: r.Varint(), Digest: r.Uint64()}
	})
	e.Statics = readSlice(r, 10, func() txstate.StaticVersion {
		return txstate.StaticVersion{Name: r.String(), Rows: r.Varint(), Digest: r.Uint64()}
	})
	e.Counts.Filtered, e.Semantics = txstate.Uncounted, txstate.SemanticsInitial
	switch version {
	case importVersion:
		e.Imported = r.String()
		if r.Err() == nil && e.Imported == "" {
			return e, fmt.Errorf("%w: a ledger entry of version %d that was imported from nowhere", enc.ErrMalformed, version)
		}
	case migrationVersion:
		e.Migrated = readSlice(r, 1, r.String)
		if r.Err() == nil && len(e.Migrated) == 0 {
			return e, fmt.Errorf("%w: a ledger entry of version %d that migrated nothing", enc.ErrMalformed, version)
		}
	case countedVersion:
		e.Imported = r.String()
		e.Migrated = readSlice(r, 1, r.String)
		e.Counts.Filtered = r.Varint()
		if r.Err() == nil && e.Counts.Filtered == txstate.Uncounted {
			return e, fmt.Errorf("%w: a ledger entry of version %d without its count", enc.ErrMalformed, version)
		}
	case sinkVersion, deadVersion, entryVersion, correctedVersion, heldVersion, suspendedVersion, keptVersion,
		clocksVersion, schemasVersion, filesVersion, stampsVersion:
		e.Imported = r.String()
		e.Migrated = readSlice(r, 1, r.String)
		e.Counts.Filtered = r.Varint()
		e.Sinks = readSlice(r, 10, func() txstate.SinkDigest {
			return txstate.SinkDigest{Sink: r.String(), Records: r.Varint(), Chain: r.Uint64()}
		})
		if version >= deadVersion {
			e.Counts.Dead = r.Varint()
		}
		if version >= entryVersion {
			e.Semantics = txstate.Semantics(r.Uint32())
			e.Drain = readSlice(r, 2, func() batch.Advance { return batch.Advance{Source: r.String(), Time: r.Varint()} })
			e.Refusals = readSlice(r, 17, func() txstate.Refusal { return readRefusal(r) })
		}
		if version >= correctedVersion {
			e.Corrected = readSlice(r, 1, r.String)
		}
		if version >= heldVersion {
			e.HeldSinks = readSlice(r, 1, r.String)
		}
		if version >= suspendedVersion {
			e.Suspensions = readSlice(r, 2, func() txstate.Suspension {
				return txstate.Suspension{Operator: r.String(), Cause: r.String()}
			})
		}
		if version >= keptVersion {
			for i := range e.Sinks {
				e.Sinks[i].Kept = r.Bool()
			}
			e.Calls = readSlice(r, 12, func() txstate.CallDigest { return readCall(r) })
		}
		if version >= clocksVersion {
			e.Advanced = readSlice(r, 2, func() batch.Advance { return batch.Advance{Source: r.String(), Time: r.Varint()} })
			e.HeldClocks = readSlice(r, 2, func() batch.HeldClock { return batch.HeldClock{Source: r.String(), Time: r.Varint()} })
			e.Skipped = readSlice(r, 4, func() txstate.Location {
				return txstate.Location{Partition: readPartition(r), Offset: r.Varint()}
			})
			e.Uncombined = readSlice(r, 1, r.String)
			e.Deleted = readSlice(r, 4, func() txstate.Deletion { return readDeletion(r) })
			e.Active = readSlice(r, 3, func() batch.Partition { return readPartition(r) })
			e.ResetSinks = readSlice(r, 1, r.String)
		}
		if version >= schemasVersion {
			for i := range e.Ranges {
				e.Ranges[i].UnknownSchemas = r.String()
			}
		}
		if version >= filesVersion {
			e.HeldWatermarks = readSlice(r, 3, func() batch.HeldWatermark {
				return batch.HeldWatermark{Source: r.String(), Time: r.Varint(), Steps: r.Varint()}
			})
		}
		if version >= stampsVersion {
			e.ReadThrough = r.Varint()
			for i := range e.Watermarks {
				e.Watermarks[i].Followed = r.Bool()
			}
		}
	}
	return e, r.Done()
}

// readSlice reads a count and as many elements, each of at least size bytes; nil if there are none.
func readSlice[T any](r *enc.Reader, size int, read func() T) []T {
	n := r.Count(size)
	if n == 0 {
		return nil
	}
	s := make([]T, 0, n)
	for range n {
		v := read()
		if r.Err() == nil {
			s = append(s, v)
		}
	}
	return s
}

// appendPosition encodes a position without its partition, which is part of the key.
func appendPosition(b []byte, p *txstate.SavedPosition) []byte {
	b = append(b, positionVersion)
	b = enc.AppendVarint(b, p.Next)
	b = enc.AppendString(b, p.Identity)
	b = enc.AppendVarint(b, int64(p.LeaderEpoch))
	b = enc.AppendVarint(b, p.EventTime)
	b = enc.AppendTime(b, p.MovedAt)
	b = enc.AppendUvarint(b, uint64(p.Txid))
	return enc.AppendUvarint(b, uint64(p.Joined))
}

func decodePosition(key, b []byte) (p txstate.SavedPosition, err error) {
	if p.Partition, err = decodePositionKey(key); err != nil {
		return p, err
	}
	r := enc.NewReader(b)
	if err := readVersion(r, "position", positionVersion); err != nil {
		return p, err
	}
	p.Next = r.Varint()
	p.Identity = r.String()
	p.LeaderEpoch = r.Int32()
	p.EventTime = r.Varint()
	p.MovedAt = r.Time()
	p.Txid, p.Joined = batch.Txid(r.Uvarint()), batch.Txid(r.Uvarint())
	return p, r.Done()
}

// committed is the record of the last committed batch.
type committed struct {
	txid  batch.Txid
	chain uint64
	time  time.Time
}

func (c committed) append(b []byte) []byte {
	b = enc.AppendUvarint(b, uint64(c.txid))
	b = enc.AppendUint64(b, c.chain)
	return enc.AppendTime(b, c.time)
}

func decodeCommitted(b []byte) (c committed, err error) {
	r := enc.NewReader(b)
	c = committed{txid: batch.Txid(r.Uvarint()), chain: r.Uint64(), time: r.Time()}
	return c, r.Done()
}

// appendState appends a state's id and schema. The schema is JSON, so that it can grow without a new version.
func appendState(b []byte, id uint64, s *state.Schema) []byte {
	text, err := json.Marshal(s)
	if err != nil {
		panic(err) // a Schema holds only strings and numbers
	}
	return append(enc.AppendUvarint(b, id), text...)
}

func decodeState(b []byte) (id uint64, s state.Schema, err error) {
	r := enc.NewReader(b)
	id = r.Uvarint()
	if r.Err() != nil {
		return 0, s, r.Err()
	}
	return id, s, json.Unmarshal(r.Rest(), &s)
}

// appendStatic appends the header of a static table. Its records are stored in separate chunks.
func appendStatic(b []byte, t *StaticTable) []byte {
	b = append(b, staticVersion)
	b = enc.AppendUint64(b, t.Digest)
	b = enc.AppendUvarint(b, uint64(len(t.Parts)))
	for i := range t.Parts {
		p := &t.Parts[i]
		b = appendPartition(b, p.Partition)
		b = enc.AppendBool(b, p.Fields != nil)
		b = enc.AppendUvarint(b, uint64(len(p.Fields)))
		for _, f := range p.Fields {
			b = enc.AppendString(b, f)
		}
		b = enc.AppendUvarint(b, uint64(len(p.Records)))
	}
	return b
}

// decodeStatic returns the table without its records, and how many each part has.
func decodeStatic(b []byte) (t StaticTable, counts []int, err error) {
	r := enc.NewReader(b)
	if err := readVersion(r, "static table", staticVersion); err != nil {
		return t, nil, err
	}
	t.Digest = r.Uint64()
	t.Parts = readSlice(r, 6, func() StaticPart {
		p := StaticPart{Partition: readPartition(r)}
		named := r.Bool()
		p.Fields = readSlice(r, 1, r.String)
		if named && p.Fields == nil {
			p.Fields = []string{}
		}
		counts = append(counts, int(r.Uvarint()))
		return p
	})
	return t, counts, r.Done()
}

func appendRecord(b []byte, rec *batch.Record) []byte {
	b = enc.AppendVarint(b, rec.Offset)
	b = enc.AppendVarint(b, rec.Timestamp)
	b = enc.AppendNullable(b, rec.Key)
	b = enc.AppendNullable(b, rec.Value)
	b = enc.AppendUvarint(b, uint64(len(rec.Headers)))
	for _, h := range rec.Headers {
		b = enc.AppendString(b, h.Key)
		b = enc.AppendNullable(b, h.Value)
	}
	return b
}

func readRecord(r *enc.Reader) batch.Record {
	return batch.Record{
		Offset: r.Varint(), Timestamp: r.Varint(), Key: r.Nullable(), Value: r.Nullable(),
		Headers: readSlice(r, 2, func() batch.Header { return batch.Header{Key: r.String(), Value: r.Nullable()} }),
	}
}
