package server

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// Auditor is a Backend that shows what batches have read and rejected. A batch that the ledger does not hold is
// ErrNotFound. openapi.yaml documents the fields of its results.
type Auditor interface {
	// Batches summarizes the batches up to a txid, or up to the last if that is 0.
	Batches(ctx context.Context, to batch.Txid, limit int) (Batches, error)
	Entry(ctx context.Context, txid batch.Txid) (*txstate.Entry, error)
	// EntryAt returns the last batch that had committed at a time.
	EntryAt(ctx context.Context, at time.Time) (*txstate.Entry, error)
	// EntryWith returns a batch that read an offset of the one partition that the filter selects.
	EntryWith(ctx context.Context, in PartitionFilter, offset int64) (*txstate.Entry, error)
	// Records rereads a batch's records in the selected partitions, from an offset on.
	Records(ctx context.Context, txid batch.Txid, in PartitionFilter, offset int64, limit int) (Records, error)
	// Rejected and DeadLetters return the rows of one kind, or of all kinds if kind is empty.
	Rejected(ctx context.Context, kind string, cursor RowID, limit int) (RejectedRows, error)
	DeadLetters(ctx context.Context, kind string, limit int) (DeadLetters, error)
}

// PartitionFilter selects partitions. An empty name and a negative number match everything.
type PartitionFilter struct {
	Source, Topic string
	Number        int32
	// Name is a partition as it is printed: TOPIC-NUMBER or SOURCE/TOPIC-NUMBER.
	Name string
}

// Matches reports whether f selects p.
func (f PartitionFilter) Matches(p batch.Partition) bool {
	isNamed := f.Name == "" || f.Name == p.String() || f.Name == fmt.Sprintf("%s-%d", p.Topic, p.Number)
	return isNamed && (f.Source == "" || f.Source == p.Source) && (f.Topic == "" || f.Topic == p.Topic) &&
		(f.Number < 0 || f.Number == p.Number)
}

// Batches is a page of the ledger, newest first.
type Batches struct {
	First   batch.Txid     `json:"first_txid"`
	Last    batch.Txid     `json:"last_txid"`
	Batches []BatchSummary `json:"batches"`
}

// BatchSummary is a ledger entry whose size does not depend on the number of partitions.
type BatchSummary struct {
	Txid       batch.Txid   `json:"txid"`
	Committed  time.Time    `json:"committed"`
	Attempts   uint32       `json:"attempts"`
	Partitions int          `json:"partitions"`
	Records    int64        `json:"records"`
	Bytes      int64        `json:"bytes"`
	Rejected   int64        `json:"rejected"`
	Writes     int64        `json:"writes"`
	Reset      bool         `json:"reset"`
	Took       PhaseSeconds `json:"took_seconds"`
}

// BatchSummaryOf summarizes an entry.
func BatchSummaryOf(e *txstate.Entry) BatchSummary {
	s := BatchSummary{
		Txid: e.Txid, Committed: e.Committed.UTC(), Attempts: e.Attempts, Partitions: len(e.Ranges), Records: e.Counts.Read,
		Rejected: e.Counts.Rejected + e.Counts.Late + e.Counts.Future, Reset: e.Reset, Took: PhaseSecondsOf(e.Took),
	}
	for i := range e.Ranges {
		s.Bytes += e.Ranges[i].Bytes
	}
	for _, st := range e.States {
		s.Writes += st.Writes
	}
	return s
}

// Payload is the beginning of a record's key or value.
type Payload struct {
	Text      string `json:"text"`
	Encoding  string `json:"encoding"`
	Bytes     int    `json:"bytes"`
	Truncated bool   `json:"truncated,omitempty"`
}

const maxPayload = 16 << 10

// PayloadOf copies the beginning of b. It returns nil for nil.
func PayloadOf(b []byte) *Payload {
	if b == nil {
		return nil
	}
	n := min(len(b), maxPayload)
	p := &Payload{Encoding: "utf-8", Bytes: len(b), Truncated: n < len(b)}
	if !utf8.Valid(b) {
		p.Encoding, p.Text = "base64", base64.StdEncoding.EncodeToString(b[:n])
		return p
	}
	for n < len(b) && !utf8.RuneStart(b[n]) {
		n--
	}
	p.Text = string(b[:n])
	return p
}

// Decode returns the bytes of p.Text. It returns nil for a nil p.
func (p *Payload) Decode() ([]byte, error) {
	switch {
	case p == nil:
		return nil, nil
	case p.Encoding == "base64":
		return base64.StdEncoding.DecodeString(p.Text)
	}
	return []byte(p.Text), nil
}

// Record is a source record.
type Record struct {
	LedgerPartition
	Offset    int64     `json:"offset"`
	Timestamp time.Time `json:"timestamp,omitzero"`
	Key       *Payload  `json:"key"`
	Value     *Payload  `json:"value"`
	Headers   []Header  `json:"headers,omitempty"`
}

// Header is a header of a record.
type Header struct {
	Key   string   `json:"key"`
	Value *Payload `json:"value"`
}

// RecordOf copies a record.
func RecordOf(p batch.Partition, r *batch.Record) Record {
	out := Record{LedgerPartition: ledgerPartition(p), Offset: r.Offset, Key: PayloadOf(r.Key), Value: PayloadOf(r.Value)}
	// JSON has no form for a time outside these years.
	if at := time.UnixMilli(r.Timestamp).UTC(); r.Timestamp != 0 && 0 <= at.Year() && at.Year() <= 9999 {
		out.Timestamp = at
	}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, Header{strings.Clone(h.Key), PayloadOf(h.Value)})
	}
	return out
}

// Size is the length of the record's payloads in bytes.
func (r *Record) Size() (n int) {
	add := func(p *Payload) {
		if p != nil {
			n += len(p.Text)
		}
	}
	add(r.Key)
	add(r.Value)
	for _, h := range r.Headers {
		add(h.Value)
	}
	return n
}

// Records are input records of one batch.
type Records struct {
	Txid    batch.Txid `json:"txid"`
	Records []Record   `json:"records"`
	More    bool       `json:"more"`
}

// RejectedRow is a rejected row or a dead letter.
type RejectedRow struct {
	Txid  batch.Txid `json:"txid"`
	Kind  string     `json:"kind"`
	Step  string     `json:"step"`
	Cause string     `json:"cause"`
	Stage string     `json:"stage,omitempty"` // of a dead letter that holds a row instead of a record
	Record
}

// RejectedRows is a page of the state _rejected.
type RejectedRows struct {
	Txid batch.Txid    `json:"txid"`
	Rows []RejectedRow `json:"rows"`
	Next RowID         `json:"next,omitempty"`
}

// DeadLetters are the newest dead letters, newest first.
type DeadLetters struct {
	Configured bool          `json:"configured"`
	Total      int64         `json:"total"`
	Rows       []RejectedRow `json:"rows"`
}

func (p *params) partitions() PartitionFilter {
	f := PartitionFilter{Source: p.Get("source"), Topic: p.Get("topic"), Number: -1}
	text := p.Get("partition")
	switch number, err := strconv.ParseUint(text, 10, 31); {
	case err == nil:
		f.Number = int32(number)
	case strings.LastIndexByte(text, '-') > 0:
		f.Name = text
	case text != "":
		p.reject("partition", text, "a partition's number, or its name such as orders-3")
	}
	return f
}

func (p *params) offset() int64 { return p.number("offset", 0, 0, math.MaxInt64) }
func (p *params) kind() string  { return p.choice("kind", "bad", "late", "future") }

func batches(ctx context.Context, a Auditor, p *params) (any, error) {
	to, limit := p.txid("to"), p.limit()
	if p.err != nil {
		return nil, p.err
	}
	return a.Batches(ctx, to, limit)
}

func oneBatch(ctx context.Context, a Auditor, p *params) (any, error) {
	txid := p.txid("txid")
	if p.err != nil {
		return nil, p.err
	}
	return shownEntry(a.Entry(ctx, txid))
}

func findBatch(ctx context.Context, a Auditor, p *params) (any, error) {
	in := p.partitions()
	offset := p.offset()
	when := p.Get("time")
	at, err := time.Parse(time.RFC3339Nano, when)
	if when != "" && err != nil {
		p.reject("time", when, "a time such as 2026-12-01T10:00:00Z")
	}
	switch {
	case p.err != nil:
		return nil, p.err
	case (when == "") == (p.Get("offset") == ""):
		return nil, invalid(errors.New("a batch is found by time or by offset"), "pass one of the two")
	case when != "":
		return shownEntry(a.EntryAt(ctx, at))
	}
	e, err := a.EntryWith(ctx, in, offset)
	if err != nil {
		return nil, err
	}
	index := slices.IndexFunc(e.Ranges, func(r txstate.RangeEntry) bool { return in.Matches(r.Partition) })
	return foundEntry{LedgerEntryOf(e), index}, nil
}

// foundEntry is the entry that has an offset.
type foundEntry struct {
	LedgerEntry
	Range int `json:"found_range"` // the index of the range with that offset
}

func shownEntry(e *txstate.Entry, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return LedgerEntryOf(e), nil
}

func records(ctx context.Context, a Auditor, p *params) (any, error) {
	txid := p.txid("txid")
	in := p.partitions()
	offset := p.offset()
	limit := p.limit()
	if p.err != nil {
		return nil, p.err
	}
	return a.Records(ctx, txid, in, offset, limit)
}

func rejected(ctx context.Context, a Auditor, p *params) (any, error) {
	kind := p.kind()
	cursor := p.id("cursor")
	limit := p.limit()
	if p.err != nil {
		return nil, p.err
	}
	return a.Rejected(ctx, kind, cursor, limit)
}

func deadLetters(ctx context.Context, a Auditor, p *params) (any, error) {
	kind, limit := p.kind(), p.limit()
	if p.err != nil {
		return nil, p.err
	}
	return a.DeadLetters(ctx, kind, limit)
}

// DeadLetters returns the newest dead letters of one kind, or of all kinds if kind is empty.
func (c *Client) DeadLetters(ctx context.Context, kind string, limit int) (dead DeadLetters, err error) {
	q := url.Values{"kind": {kind}, "limit": {strconv.Itoa(limit)}}
	err = c.withoutTimeout().getJSON(ctx, "/api/v1/dead-letters?"+q.Encode(), &dead)
	return dead, err
}
