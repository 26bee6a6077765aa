package icebergsink

import (
	"context"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/icebergport"
	"github.com/tridentd/tridentd/sink"
)

func init() { icebergport.Linked = driver{} }

// driver serves the connector iceberg of pipeline files.
type driver struct{}

func (driver) Open(s icebergport.Settings, env emitter.Env) (sink.Sink, error) {
	cfg := configOf(s).In(env.Dir)
	cfg.Logger = env.Logger
	opened, err := New(cfg)
	if err != nil {
		return nil, err
	}
	return opened, nil
}

func (driver) Check(ctx context.Context, s icebergport.Settings, env doctor.Env) []doctor.Finding {
	return Check(ctx, configOf(s).In(env.Dir))
}

func configOf(s icebergport.Settings) Config {
	return Config{
		Pipeline: s.Pipeline, Sink: s.Sink,
		Catalog: s.Catalog, Warehouse: s.Warehouse, Storage: s.Storage,
		Token: s.Token, Credential: s.Credential, OAuth2URL: s.OAuth2URL, Scope: s.Scope,
		SigningName: s.SigningName, SigningRegion: s.SigningRegion,
		Table: s.Table, Columns: s.Layout.Columns, Key: s.Layout.Key, NotNull: s.Layout.NotNull,
		CreateTable: s.CreateTable, PartitionBy: s.PartitionBy, FormatVersion: s.FormatVersion,
		ExpireSnapshots: s.ExpireSnapshots, Pace: sink.Pace{Every: s.CommitEvery},
	}
}
