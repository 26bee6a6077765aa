package schema

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// checkScales refuses a new Avro schema that changes the scale of a decimal, or turns a string into a decimal or back.
// Registries accept that, and Java's readers then apply the wrong scale to the digits. Each field is compared with the
// newest version that has it. Versions that cannot be read are skipped. The caller holds s.registry.mu.
func (s *Subject) checkScales(ctx context.Context) error {
	if s.schema.Type != sr.TypeAvro {
		return nil
	}
	const latest = -1
	unchecked := scalesOf(s.schema.Schema)
	for version := latest; version != 0 && len(unchecked) > 0; version-- {
		var found sr.SubjectSchema
		err := s.registry.call(ctx, func(c *sr.Client) (err error) {
			found, err = c.SchemaByVersion(ctx, s.name, version)
			return err
		})
		switch {
		case err != nil && s.registry.failure("", err).Kind == batch.Transient:
			return s.failure(err)
		case version == latest && (err != nil || found.Version < 1):
			return nil
		case version == latest:
			version = found.Version
		}
		earlier := scalesOf(found.Schema.Schema) // empty for a deleted version
		for _, field := range slices.Sorted(maps.Keys(earlier)) {
			if scale, ok := unchecked[field]; ok && scale != earlier[field] {
				return s.refuseScale(ctx, field, version, earlier[field], scale)
			}
			delete(unchecked, field)
		}
	}
	return nil
}

// scalesOf returns no fields for a schema that cannot be parsed on its own.
func scalesOf(text string) map[string]int {
	parsed, err := schemacodec.ParseAvroWriter(text)
	if err != nil {
		return nil
	}
	return parsed.Scales()
}

// refuseScale returns the error for a changed field, or nil if the subject already has the schema.
func (s *Subject) refuseScale(ctx context.Context, field string, version, was, is int) error {
	err := s.registry.call(ctx, func(c *sr.Client) error {
		_, err := c.LookupSchema(ctx, s.name, s.schema)
		return err
	})
	switch {
	case err == nil:
		return nil
	case s.registry.failure("", err).Kind == batch.Transient:
		return s.failure(err)
	}
	cast := fmt.Sprintf("numeric(38,%d)", was)
	if was == schemacodec.NoScale {
		cast = "text"
	}
	return s.refusal(
		fmt.Errorf("field %s is %s in version %d and %s in the sink's schema, so consumers would read wrong values",
			field, describeScale(was), version, describeScale(is)),
		"keep the field's type (in SQL, cast the column to "+cast+"), rename the field, or write to another subject")
}

func describeScale(scale int) string {
	if scale == schemacodec.NoScale {
		return "a string or bytes"
	}
	return fmt.Sprintf("a decimal with scale %d", scale)
}
