// Package deadletter defines the records of a dead-letter queue (DLQ). Under the policy dead_letter, a rejected record
// becomes a Letter with its original bytes, its location and the cause. It is delivered exactly once, like any other
// output of its batch.
//
// A Letter has three reversible encodings: a JSON line ([Letter.AppendJSON], [ParseJSON]), a [TableRow], and the
// original Kafka record with added headers ([Letter.Record], [Parse]).
package deadletter

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// Sink is the name of a pipeline's dead-letter sink.
const Sink = "dead_letters"

// Kinds of dead letters.
const (
	Bad    = "bad"    // the record couldn't be decoded, or a step failed on it
	Late   = "late"   // its event time was before the watermark
	Future = "future" // its event time was too far ahead
)

// MaxCause is the maximum length of a dead letter's cause, in bytes.
const MaxCause = 4096

// Letter is one rejected record.
type Letter struct {
	Pipeline string
	Txid     batch.Txid
	Kind     string
	// Partition is where the record was read. A row after an aggregate or a join has no single source record, so it has
	// the stage's name and shard, and no topic.
	Partition batch.Partition
	Offset    int64 // of the record; for a row of a stage, its number among the rows rejected there
	Timestamp int64 // of the record, in milliseconds since 1970; 0: it has none
	Step      string
	Cause     string
	Key       []byte // nil: none
	Value     []byte // nil: null
	Headers   []batch.Header
	// Stage names the stage, such as a lookup or a repartition, that the record's row had reached. Key and Value are
	// then the row's.
	Stage string
}

// Row reports whether the dead letter holds a row of a stage instead of a source record.
func (l *Letter) Row() bool { return l.Partition.Topic == "" || l.Stage != "" }

// ShortCause truncates a cause to MaxCause bytes, at a character boundary.
func ShortCause(s string) string {
	if len(s) <= MaxCause {
		return s
	}
	n := MaxCause
	for n > MaxCause-utf8.UTFMax && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// prefix begins the names of the headers that are added to a dead letter's Kafka record. They follow the record's own
// headers, in the order of added.
const prefix = "tridentd."

var added = [...]string{
	prefix + "pipeline", prefix + "txid", prefix + "kind", prefix + "source", prefix + "topic", prefix + "partition", prefix + "offset",
	prefix + "timestamp", prefix + "step", prefix + "cause",
}

// stageHeader is one more header at the end, for dead letters that have a Stage.
const stageHeader = prefix + "stage"

// Record sets r to the dead letter's Kafka record: the original key, value and headers, plus the added headers as text.
// tridentd.timestamp is empty if the record has no timestamp. r shares the dead letter's memory.
func (l *Letter) Record(r *sink.Record) {
	r.Key, r.Value = l.Key, l.Value
	timestamp := ""
	if l.Timestamp != 0 {
		timestamp = strconv.FormatInt(l.Timestamp, 10)
	}
	r.Headers = append(r.Headers, l.Headers...)
	for i, v := range [len(added)]string{
		l.Pipeline, strconv.FormatUint(uint64(l.Txid), 10), l.Kind, l.Partition.Source, l.Partition.Topic, strconv.Itoa(int(l.Partition.Number)),
		strconv.FormatInt(l.Offset, 10), timestamp, l.Step, l.Cause,
	} {
		r.Headers = append(r.Headers, batch.Header{Key: added[i], Value: []byte(v)})
	}
	if l.Stage != "" {
		r.Headers = append(r.Headers, batch.Header{Key: stageHeader, Value: []byte(l.Stage)})
	}
}

// ErrNoLetter is the error that Parse returns for a record that is not a dead letter.
var ErrNoLetter = errors.New("the record doesn't end in the headers " + added[0] + " to " + added[len(added)-1])

// Parse decodes a record written by Record. The result shares the record's memory.
func Parse(key, value []byte, headers []batch.Header) (*Letter, error) {
	stage := ""
	if last := len(headers) - 1; last >= 0 && headers[last].Key == stageHeader {
		stage, headers = string(headers[last].Value), headers[:last]
	}
	own := len(headers) - len(added)
	if own < 0 {
		return nil, ErrNoLetter
	}
	var text [len(added)]string
	for i, h := range headers[own:] {
		if h.Key != added[i] {
			return nil, ErrNoLetter
		}
		text[i] = string(h.Value)
	}
	l := &Letter{
		Pipeline: text[0], Kind: text[2], Partition: batch.Partition{Source: text[3], Topic: text[4]}, Step: text[8], Cause: text[9],
		Key: key, Value: value, Headers: headers[:own:own], Stage: stage,
	}
	var err error
	number := func(i, bits int) int64 {
		n, nerr := strconv.ParseInt(text[i], 10, bits)
		if nerr != nil && err == nil {
			err = fmt.Errorf("header %s: %q is not a whole number", added[i], text[i])
		}
		return n
	}
	l.Txid = batch.Txid(number(1, 64))
	l.Partition.Number = int32(number(5, 32))
	l.Offset = number(6, 64)
	if text[7] != "" {
		l.Timestamp = number(7, 64)
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Read decodes a dead letter, detecting its encoding.
func Read(key, value []byte, headers []batch.Header) (*Letter, error) {
	l, err := Parse(key, value, headers)
	if errors.Is(err, ErrNoLetter) && len(headers) == 0 {
		var row TableRow
		if json.Unmarshal(value, &row) == nil && row.Headers != "" { // in a JSON line, headers is an array
			return row.Letter()
		}
		return ParseJSON(value)
	}
	return l, err
}

// TimeText formats a record's timestamp as dead letters do.
func TimeText(ms int64) string {
	return strings.Replace(time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z07:00"), ".000Z", "Z", 1)
}
