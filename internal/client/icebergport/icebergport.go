// Package icebergport connects pipeline files to the packages icebergsink and icebergsource. The Iceberg library is large,
// so they do not import those packages: each registers itself here if the program imports it.
package icebergport

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/format/icebergrow"
	"github.com/tridentd/tridentd/sink"
)

// Access says how to reach a table. It has the fields of icebergsource.Config.
type Access struct {
	Catalog, Table                      string
	Warehouse, Storage                  string
	Token, Credential, OAuth2URL, Scope string
	SigningName, SigningRegion          string
}

// Settings are those of a sink in a pipeline file. icebergsink.Config describes them.
type Settings struct {
	Pipeline, Sink string
	Access

	Layout          *icebergrow.Layout
	CreateTable     bool
	PartitionBy     string
	FormatVersion   int
	ExpireSnapshots bool
	CommitEvery     time.Duration
}

// Driver is package icebergsink.
type Driver interface {
	// Open does no I/O.
	Open(s Settings, env emitter.Env) (sink.Sink, error)
	Check(ctx context.Context, s Settings, env doctor.Env) []doctor.Finding
}

// Linked is the driver of this program. Only the init function of package icebergsink sets it.
var Linked Driver = missing{}

type missing struct{}

var errMissing = batch.NewError(batch.Permanent, batch.CodeConfiguration, "iceberg",
	errors.New("this program was built without the connector iceberg"),
	"install the full tridentd with go install github.com/tridentd/tridentd/cmd/tridentd@latest, or with "+
		"go install ./cmd/tridentd in its repository; a program of your own imports github.com/tridentd/tridentd/sink/icebergsink "+
		"to write tables, and github.com/tridentd/tridentd/emitter/icebergsource to read them")

func (missing) Open(Settings, emitter.Env) (sink.Sink, error) { return nil, errMissing }

func (missing) Check(_ context.Context, s Settings, _ doctor.Env) []doctor.Finding {
	return []doctor.Finding{doctor.Of("table "+s.Table, errMissing)}
}
