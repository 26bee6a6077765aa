// Package posting has what the HTTP server, the run and the inbox share about the records that clients post to a source.
package posting

import (
	"io"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/unexported"
)

// The defaults of the limits.
const (
	DefaultMaxRequest = 16 << 20
	DefaultMaxBacklog = 256 << 20
)

// KeyLifetime is the least time for which an idempotency key is remembered.
const KeyLifetime = 24 * time.Hour

// Configure returns the settings of a source that takes posts. Such a source has it in an unexported.Field.
type Configure func(source any) *Settings

// SettingsOf returns the settings of a source, or nil if it takes no posts.
func SettingsOf(source any) *Settings {
	configure, ok := unexported.Of[Configure](source)
	if !ok {
		return nil
	}
	return configure(source)
}

// Settings are those of such a source.
type Settings struct {
	// MaxRequest limits the bytes of a body, decompressed. MaxBacklog limits those that no committed batch has read.
	MaxRequest, MaxBacklog int64
	// Split is file.Source.Split.
	Split func(body []byte, isCSV bool, yield func(*batch.Chunk) error) error
}

// Format is what a request says about its body.
type Format uint8

// The formats.
const (
	Unstated Format = iota
	JSON
	CSV
)

// Request has the records of one post.
type Request struct {
	Source string
	Body   io.Reader // decompressed
	Length int64     // of the body if that is known, and otherwise 0 or less
	Format Format
	Key    string // the idempotency key; may be empty
}

// Receipt says that the records of a request are durable.
type Receipt struct {
	Records int64 `json:"records"`
	// IsRepeated says that an earlier request with the same key has brought them.
	IsRepeated bool `json:"repeated"`
}

// Reason says why a request was not taken.
type Reason uint8

// The reasons.
const (
	NoSource    Reason = iota // the pipeline has no such source that takes posts
	OtherFormat               // the source takes another format
	Malformed                 // the body cannot be decoded
	TooLarge                  // it exceeds MaxRequest
	Busy                      // the backlog or the memory for bodies is full
)

// Refusal is the error of a request of which no record was taken.
type Refusal struct {
	Reason Reason
	Err    error
}

func (r *Refusal) Error() string { return r.Err.Error() }
func (r *Refusal) Unwrap() error { return r.Err }

// Refuse returns a *Refusal.
func Refuse(reason Reason, cause error, remedy string) error {
	e := batch.NewError(batch.Permanent, batch.CodeConfiguration, "post", cause, remedy)
	switch reason {
	case Busy:
		e.Kind = batch.Transient
		e.Code = batch.CodeUnavailable
	case Malformed:
		e.Code = batch.CodeBadRecord
	default:
	}
	return &Refusal{reason, e}
}
