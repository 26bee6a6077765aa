package sql

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/lang/setting"
)

// allowPostgresOptions adds the options that only SQL has to the connector postgres and to its connection.
func allowPostgresOptions(g *setting.Field) {
	for _, f := range []*setting.Field{g.Child("connections").Child("postgres"), g.Child("sources").Item.Child("postgres")} {
		f.Fields = append(slices.Clip(f.Fields),
			&setting.Field{Name: storeOption, Kind: setting.Enum, Enum: []string{"all", storeUsed}},
			&setting.Field{Name: completeOption, Kind: setting.Bool},
		)
	}
	connection := g.Child("connections").Child("postgres")
	connection.Fields = append(connection.Fields,
		&setting.Field{Name: viewsOption, Kind: setting.List, Item: &setting.Field{Kind: setting.String}})
}

// postgresOption returns an option of a table, or else that of its connection. It returns nil if neither has it.
func postgresOption(settings *setting.Node, table, name string) *setting.Node {
	own := settings.Get("sources").Get(table).Get("postgres")
	if own == nil || own.Get("url") != nil {
		return own.Get(name)
	}
	return cmp.Or(own.Get(name), settings.Get("connections").Get("postgres").Get(name))
}
