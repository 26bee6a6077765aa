package icebergsource

import (
	"context"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/icebergport"
)

func init() { icebergport.LinkedSource = driver{} }

// driver serves the connector iceberg of pipeline files.
type driver struct{}

func (driver) Source(s icebergport.SourceSettings) emitter.Source {
	return Source{cfg: Config(s.Access), isFinite: s.IsFinite, ignoresChanges: s.IgnoresChanges}
}

func (driver) Header(ctx context.Context, access icebergport.Access) ([]string, error) {
	t, err := Table(Config(access)).openTable("")
	if err != nil {
		return nil, err
	}
	defer t.close() //nolint:errcheck // it has only read
	loaded, err := t.load(ctx)
	if err != nil {
		return nil, err
	}
	isUnsupported := func(f iceberg.NestedField) bool { return !isSupported(f) }
	format, err := newRowFormat(slices.DeleteFunc(loaded.Schema().Fields(), isUnsupported), nil)
	return format.header, err
}
