// Package httpsource is a source to which clients post records over HTTP, so that they need no broker.
//
//	events := engine.From(p, "events", httpsource.New(), codec.JSON[Event]())
//
// The handler of package admin then takes POST /api/v1/sources/events, and so does the daemon. The decoder decides whether
// a body is JSON or CSV. It is read like a file: see package file.
//
// A request is answered once all its records are durable in the pipeline's store. One with a record that cannot be decoded
// is refused as a whole. A request that repeats the Idempotency-Key of an accepted one within 24 hours adds nothing.
//
// Unless the pipeline sets a policy, a posted row that fails later or is late goes to the state _rejected.
package httpsource

import (
	"cmp"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/internal/base/posting"
	"github.com/tridentd/tridentd/internal/base/unexported"
)

// Source takes posted records.
type Source struct {
	forEngine
	maxRequest, maxBacklog int64
	format                 file.Format
	content                emitter.Content
}

// forEngine holds a posting.Configure.
type forEngine = unexported.Field

// New returns a source with the default limits.
func New() Source {
	return Source{
		forEngine:  unexported.New(posting.Configure(settingsOf)),
		maxRequest: posting.DefaultMaxRequest,
		maxBacklog: posting.DefaultMaxBacklog,
	}
}

// MaxRequest returns a source that answers 413 to a body of more than the given bytes, decompressed. The default is 16 MiB.
func (s Source) MaxRequest(bytes int64) Source {
	s.maxRequest = bytes
	return s
}

// MaxBacklog returns a source that answers 429 while more than the given bytes wait for a batch. They wait on disk. The
// default is 256 MiB.
func (s Source) MaxBacklog(bytes int64) Source {
	s.maxBacklog = bytes
	return s
}

// WithFormat returns the source with explicit settings in place of those that are detected in each body. It ignores
// Compression, for which a request has the header Content-Encoding.
func (s Source) WithFormat(f file.Format) Source {
	s.format = f
	return s
}

// Expect implements emitter.Detecting.
func (s Source) Expect(c emitter.Content) emitter.Source {
	s.content = c
	return s
}

// Describe implements emitter.Source.
func (Source) Describe() string { return "posts over HTTP" }

// Open always fails. The records are in the store, so the engine provides the emitter.
func (Source) Open(string, emitter.Framing, emitter.Env) (emitter.Emitter, error) {
	return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "open",
		errors.New("posted records can be read only by the process that has the pipeline's store"),
		"pass the source itself to engine.From, in a pipeline without a cluster")
}

// settingsOf implements posting.Configure for a Source, or for a type that embeds one.
func settingsOf(source any) *posting.Settings {
	return source.(interface{ settings() *posting.Settings }).settings()
}

func (s Source) settings() *posting.Settings {
	s.format.Compression = "none"
	s.format.HeaderLine = cmp.Or(s.format.HeaderLine, 1) // lines above a detected header would be dropped without notice
	reader := file.Paths().WithFormat(s.format).Expect(s.content).(file.Source)
	split := func(body []byte, isCSV bool, yield func(*batch.Chunk) error) error {
		if isCSV {
			return reader.Split(body, emitter.CSV, yield)
		}
		return reader.Split(body, emitter.Lines, yield)
	}
	return &posting.Settings{MaxRequest: s.maxRequest, MaxBacklog: s.maxBacklog, Split: split}
}
