package upgrade

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/txstate"
)

// avroSteps concern how Avro was read.
var avroSteps = []step{
	{
		name: "avro-bytes", version: txstate.Semantics10, examine: bareBytes,
		cause: `expected a length after the schema ID if an Avro schema is "bytes"`,
	},
}

// bareBytes finds the sources whose records may have the schema "bytes". Only the registry knows that, so it takes those
// that read nothing but the field value from Avro with schema IDs, unless they declare that as another type.
func bareBytes(_ context.Context, s *Store) (found Finding, _ error) {
	only := []string{"value"}
	hasOtherType := func(c plantext.Column) bool {
		return c.Name == only[0] && c.Type != "bytes" && c.Type != "decimal"
	}
	for _, source := range s.Plan.Sources {
		was := s.feedingSource(source.ID)
		if was == nil || !slices.Equal(source.Fields.Columns, only) {
			continue
		}
		d := plantext.ParseDecoder(was.Setting("decode"), only)
		if d.IsAvroWithIDs() && !slices.ContainsFunc(d.Columns, hasOtherType) {
			found.Sources = append(found.Sources, source.ID)
		}
	}
	return found, nil
}
