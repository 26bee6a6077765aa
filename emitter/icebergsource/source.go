// Package icebergsource reads an Apache Iceberg table: first the rows of its current snapshot, and then those that are
// appended.
//
//	orders := engine.From(p, "orders", icebergsource.Table(icebergsource.Config{
//		Catalog: "https://catalog.example", Table: "shop.orders",
//	}), container.Rows[Order]())
//
// Each row is a record in Avro's binary encoding, as with package container. Position deletes, equality deletes and
// deletion vectors are applied to the first snapshot. Compactions are passed over. A later snapshot that changes or deletes
// rows stops the pipeline, and so does one that expires before it has been read.
//
// The table is one partition. A position names a snapshot and a row of its files, so a range can be read again for as
// long as its snapshot exists. Columns are read by their IDs: one that is renamed keeps the name that it had at the first
// start.
package icebergsource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/icebergport"
)

// Config says which table to read, and how to reach it.
type Config struct {
	// Catalog is the URL of a REST catalog, or the directory of an embedded one.
	Catalog string
	// Table is the name with its namespace, such as shop.orders.
	Table string

	// Warehouse selects one of the warehouses of a REST catalog.
	Warehouse string
	// Storage is a location in a bucket, such as s3://lake/tables?region=eu-west-1. Its query parameters apply to all
	// files in that bucket.
	Storage string
	// Token is a bearer token for the catalog.
	Token string
	// Credential is "client_id:secret" for OAuth2. OAuth2URL and Scope have the defaults of Iceberg's specification.
	Credential, OAuth2URL, Scope string
	// SigningName is the AWS service for which requests are signed with SigV4, such as "glue".
	SigningName, SigningRegion string
}

// Source reads an Iceberg table.
type Source struct {
	cfg            Config
	isFinite       bool
	ignoresChanges bool
	content        emitter.Content
}

var (
	_ emitter.Detecting = Source{}
	_ emitter.Finite    = Source{}
	_ doctor.Checker    = Source{}
)

// Table returns the source of a table.
func Table(cfg Config) Source { return Source{cfg: cfg} }

// Follow returns a source that reads only the snapshot which is current at the first start, if follow is false. It then
// holds back no watermark once it has read that.
func (s Source) Follow(follow bool) Source {
	s.isFinite = !follow
	return s
}

// IgnoreChanges returns a source that passes over the later snapshots that change or delete rows. The results then keep
// the deleted rows, and lack any that such a snapshot adds.
func (s Source) IgnoreChanges() Source {
	s.ignoresChanges = true
	return s
}

// IsFinite implements emitter.Finite.
func (s Source) IsFinite() bool { return s.isFinite }

// Expect implements emitter.Detecting.
func (s Source) Expect(c emitter.Content) emitter.Source {
	s.content = c
	return s
}

// Describe implements emitter.Source.
func (s Source) Describe() string { return icebergport.DescribeSource(s.cfg.Table) }

// Open implements emitter.Source.
func (s Source) Open(id string, framing emitter.Framing, env emitter.Env) (emitter.Emitter, error) {
	if framing == emitter.CSV {
		return nil, misconfigured(errors.New("a table has no CSV records"), "decode its rows with container.Rows")
	}
	t, err := s.openTable(env.Dir)
	if err != nil {
		return nil, err
	}
	if env.Logger == nil {
		env.Logger = hclog.NewNullLogger()
	}
	return newEmitter(id, t, env), nil
}

// Check implements doctor.Checker. It reads the table's metadata and the list of its files.
func (s Source) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	t, err := s.openTable(env.Dir)
	if err != nil {
		return []doctor.Finding{doctor.Of(s.Describe(), err)}
	}
	defer t.close() //nolint:errcheck // it has only read
	first, err := t.firstSpan(ctx)
	if err != nil {
		return []doctor.Finding{doctor.Of(s.Describe(), err)}
	}
	return []doctor.Finding{{Subject: s.Describe(), Text: fmt.Sprintf("can be read; its files have %d rows", first.Rows)}}
}

func (s Source) name() ([]string, error) {
	name := strings.Split(s.cfg.Table, ".")
	if len(name) < 2 || slices.Contains(name, "") {
		return nil, misconfigured(fmt.Errorf("the table %q needs a namespace and a name", s.cfg.Table), "write it as in shop.orders")
	}
	return name, nil
}

const operation = "iceberg"

func misconfigured(err error, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, operation, err, remedy)
}
