package schemaid

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// Lookups is what a registry's client knows about the records whose schemas it looks up. A task has one for each range
// that it reads. It is for one goroutine.
//
// Whether a registry knows an ID can change, so that answer is an input of the batch. An ID that was unknown once stays
// unknown for the rest of the range, and the ledger lists it, so that a replay rejects the same records. The same holds
// for the context in which an ID was found, if the registry has several.
type Lookups struct {
	// Context cancels the lookups. It may be nil.
	Context context.Context
	// Topic gives the subjects, by which a registry finds the context of an ID. If it is empty, none is sent.
	Topic string
	// Hurried says that no record depends on the result, so a lookup does not wait for a registry that lags.
	Hurried bool
	// Repeats says that the range has the same records as when SetUnknown's argument was recorded.
	Repeats bool

	unknown   map[string]bool   // by the result of Request.append
	pinned    map[string]string // the subjects of Request.Pin, likewise
	hasValues bool              // the schema of a value has been needed
	hadValues bool              // the same for the recorded reading, which may have used a format without a registry
}

// SetUnknown restores the result of Unknown.
func (l *Lookups) SetUnknown(encoded string) {
	if encoded == "" {
		return
	}
	r := enc.NewReader([]byte(encoded))
	l.hadValues = r.Bool()
	l.unknown = map[string]bool{}
	for _, id := range enc.ReadList(r, (*enc.Reader).String) {
		l.unknown[id] = true
	}
	l.pinned = map[string]string{}
	if len(r.Rest()) == 0 {
		return
	}
	for pin := range slices.Chunk(enc.ReadList(r, (*enc.Reader).String), 2) {
		l.pinned[pin[0]] = pin[len(pin)-1]
	}
}

// Unknown encodes for the ledger whether the values had schema IDs, which IDs were unknown, and which were pinned.
// It returns "" if there is nothing to record.
func (l *Lookups) Unknown() string {
	if !l.hasValues && len(l.unknown) == 0 && len(l.pinned) == 0 {
		return ""
	}
	b := enc.AppendBool(nil, l.hasValues)
	b = enc.AppendList(b, slices.Sorted(maps.Keys(l.unknown)), enc.AppendString)
	if len(l.pinned) == 0 {
		return string(b)
	}
	var pins []string // each ID is followed by its subject
	for _, id := range slices.Sorted(maps.Keys(l.pinned)) {
		pins = append(pins, id, l.pinned[id])
	}
	return string(enc.AppendList(b, pins, enc.AppendString))
}

// Request describes the origin of an ID that is looked up. A context carries it to the registry's client.
type Request struct {
	*Lookups
	OfKey bool // the ID is that of a record's key
}

type requestKey struct{}

// NewContext returns a context for lookups on behalf of r.
func (r Request) NewContext(parent context.Context) context.Context {
	return context.WithValue(parent, requestKey{}, r)
}

// RequestOf returns the Request of a context. Without one, nothing is known about the records.
func RequestOf(ctx context.Context) Request {
	if r, ok := ctx.Value(requestKey{}).(Request); ok {
		return r
	}
	return Request{Lookups: new(Lookups)}
}

// Subject returns the subject under which a serializer registers the schema by default, or "" without a topic.
func (r Request) Subject() string {
	switch {
	case r.Topic == "":
		return ""
	case r.OfKey:
		return r.Topic + "-key"
	}
	return r.Topic + "-value"
}

// IsUnknown reports whether an ID counts as unknown in the range, whatever the registry answers.
func (r Request) IsUnknown(id ID) bool {
	var buf [1 + guidSize]byte
	return r.unknown[string(r.append(buf[:0], id))]
}

// ErrWasKnown is part of the error for an unknown ID of which Request.WasKnown is true.
var ErrWasKnown = errors.New("it did when the batch was first computed")

// WasKnown reports whether the registry has known an ID that IsUnknown does not report when the range was first read.
// That is uncertain for keys, because some are decoded only once in a run.
func (r Request) WasKnown() bool { return r.Repeats && r.hadValues && !r.OfKey }

// NoteUnknown makes an ID count as unknown in the range.
func (r Request) NoteUnknown(id ID) {
	if r.unknown == nil {
		r.unknown = map[string]bool{}
	}
	r.unknown[string(r.append(nil, id))] = true
}

// Pin records the subject that selects the context of an ID in the range. It is "" for the default context.
func (r Request) Pin(id ID, subject string) {
	if r.pinned == nil {
		r.pinned = map[string]string{}
	}
	r.pinned[string(r.append(nil, id))] = subject
}

// Pinned returns the subject that Pin has recorded for an ID, also when the range was first read.
func (r Request) Pinned(id ID) (subject string, ok bool) {
	var buf [1 + guidSize]byte
	subject, ok = r.pinned[string(r.append(buf[:0], id))]
	return subject, ok
}

// append appends the form of an ID in the ledger: whether it is that of a key, and then its GUID or its number.
func (r Request) append(b []byte, id ID) []byte {
	b = enc.AppendBool(b, r.OfKey)
	if id.ByGUID {
		return append(b, id.GUID[:]...)
	}
	return enc.AppendUvarint(b, uint64(id.Number))
}

// Decoder is a decoder that looks up schemas, or that wraps one which may.
type Decoder interface {
	// SetLookups announces the range of the records that follow.
	SetLookups(*Lookups)
}

// Announce passes the Lookups of the next range to a decoder, if it is a Decoder.
func Announce(decoder any, l *Lookups) {
	if d, ok := decoder.(Decoder); ok {
		d.SetLookups(l)
	}
}

// Header returns a plan.Fields.Header that identifies the schema of a record. indexed is as for Split.
func Header(indexed bool) func(*batch.Record) []string {
	return func(r *batch.Record) []string {
		tag, _, err := Split(r, indexed)
		switch {
		case err != nil || r.Value == nil:
			return nil
		case isKey(r):
			return []string{string(tag), KeyHeader}
		}
		return []string{string(tag), ValueHeader}
	}
}

// ParseHeader returns the tag in the header that plan.Fields.Missing gets, and the context in which to look it up.
func ParseHeader(header []string) (ctx context.Context, tag []byte) {
	r := Request{Lookups: &Lookups{Topic: header[2], Hurried: true}, OfKey: header[1] == KeyHeader}
	return r.NewContext(context.Background()), []byte(header[0])
}
