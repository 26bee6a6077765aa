package daemon

import (
	"context"
	"os"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/internal/client/icebergport"
	"github.com/tridentd/tridentd/internal/lang/starter"
)

const catalogTokenVariable = "ICEBERG_TOKEN"

// describeLakeTable sets the connector and the fields of p from the schema of an Iceberg table.
func (f *initFlags) describeLakeTable(ctx context.Context, table string, p *starter.Pipeline) error {
	access := f.lake
	access.Table = table
	catalog := access.Catalog
	if bucket.IsURL(catalog) {
		access.Token = os.Getenv(catalogTokenVariable)
	} else {
		catalog = relativeTo(p.File, catalog)
	}
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	header, err := icebergport.LinkedSource.Header(ctx, access)
	if err != nil {
		return err
	}
	p.Connector = starter.Setting{Name: "iceberg"}
	set := func(name, value string) {
		p.Connector.Below = append(p.Connector.Below, starter.Setting{Name: name, Values: []string{value}})
	}
	set("catalog", starter.Literal(catalog))
	set("table", starter.Literal(table))
	if access.Warehouse != "" {
		set("warehouse", starter.Literal(access.Warehouse))
	}
	if access.Token != "" {
		set("token", "${"+catalogTokenVariable+"}")
	}
	p.Decode.Name = "parquet"
	return describeContainers([]file.Sample{{Name: table, Columns: header}}, p)
}
