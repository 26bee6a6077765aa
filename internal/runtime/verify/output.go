package verify

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// RecordDifference is a position at which two outputs for a sink have different records.
type RecordDifference struct {
	// Number counts the records of the batch's output from 1.
	Number int
	// Partition and Offset locate the source record, or the row of a later stage.
	Partition batch.Partition
	Offset    int64
	// First and Second are the records as text.
	First, Second string
}

const (
	shownRecords = 3
	shownBytes   = 200 // of a key or a value
)

// Records returns the first differences between two outputs of a batch. A nil output has no records.
func Records(first, second *sink.Output) (all []RecordDifference) {
	nextFirst, stopFirst := iter.Pull2(recordsOf(first))
	defer stopFirst()
	nextSecond, stopSecond := iter.Pull2(recordsOf(second))
	defer stopSecond()
	for number := 1; len(all) < shownRecords; number++ {
		partA, a, inFirst := nextFirst()
		partB, b, inSecond := nextSecond()
		if !inFirst && !inSecond {
			break
		}
		if inFirst && inSecond && sameRecord(a, b) {
			continue
		}
		d := RecordDifference{Number: number, First: recordText(a, b), Second: recordText(b, a)}
		// If one output lacks a record, that is the one with the lower offset.
		if !inFirst || inSecond && partA == partB && b.Offset < a.Offset {
			d.Partition, d.Offset = partB, b.Offset
		} else {
			d.Partition, d.Offset = partA, a.Offset
		}
		all = append(all, d)
	}
	return all
}

func recordsOf(out *sink.Output) iter.Seq2[batch.Partition, *sink.Record] {
	if out == nil {
		out = &sink.Output{}
	}
	return out.All()
}

func sameRecord(a, b *sink.Record) bool {
	sameHeader := func(g, h batch.Header) bool { return g.Key == h.Key && sameBytes(g.Value, h.Value) }
	return a.Topic == b.Topic && a.Timestamp == b.Timestamp && sameBytes(a.Key, b.Key) && sameBytes(a.Value, b.Value) &&
		slices.EqualFunc(a.Headers, b.Headers, sameHeader)
}

// sameBytes distinguishes null from empty.
func sameBytes(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }

// recordText formats r so that its difference from other is visible. Either may be nil.
func recordText(r, other *sink.Record) string {
	if r == nil {
		return "no record"
	}
	if other == nil {
		other = r
	}
	var parts []string
	if r.Topic != "" {
		parts = append(parts, "topic "+r.Topic)
	}
	if r.Key != nil {
		parts = append(parts, "key "+excerpt(r.Key, other.Key))
	}
	parts = append(parts, "value "+excerpt(r.Value, other.Value))
	if r.Timestamp != other.Timestamp && r.Timestamp != sink.NoTimestamp {
		parts = append(parts, fmt.Sprint("timestamp ", r.Timestamp))
	}
	for i, h := range r.Headers {
		var otherValue []byte
		if i < len(other.Headers) {
			otherValue = other.Headers[i].Value
		}
		parts = append(parts, fmt.Sprintf("header %#q=%s", h.Key, excerpt(h.Value, otherValue)))
	}
	return strings.Join(parts, " ")
}

// excerpt quotes b or, if it is long, the part around its first difference from other.
func excerpt(b, other []byte) string {
	if b == nil {
		return "null"
	}
	from := 0
	if len(b) > shownBytes && !bytes.Equal(b, other) {
		for from < min(len(b), len(other)) && b[from] == other[from] {
			from++
		}
		from = max(from-shownBytes/2, 0)
	}
	to := min(from+shownBytes, len(b))
	text := fmt.Sprintf("%#q", b[from:to])
	if from > 0 {
		text = "…" + text
	}
	if to < len(b) {
		text += "…"
	}
	return text
}
