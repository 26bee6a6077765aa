package starter

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// PostgreSQL resolves the names in a function body that is a string when it runs. It then expands "$user", and skips
// the schemas that the current user may not use. The binder knows no roles, and always searches public last. This file
// checks for an import that both arrive at the same object.

// lookup checks the name of a relation or a type. exists reports whether the database has such an object.
func (c *accessCheck) lookup(r sqlexpr.Resolved, s session, exists func(relname.Name) bool) string {
	cause := c.overloadedLookup(r, s, exists)
	if cause != "" || !c.isImport || !r.AtRunTime || r.SearchPath == nil {
		return cause
	}
	if found := schemasWith(r, c.usablePath(r, s), exists); len(found) > 0 && found[0] != r.Name.Schema {
		return meansOther(r, found[0])
	}
	return ""
}

// overloadedLookup is lookup for a function, which need not be the first of its name in the path.
func (c *accessCheck) overloadedLookup(r sqlexpr.Resolved, s session, exists func(relname.Name) bool) string {
	switch {
	case !c.isImport || !r.AtRunTime || !exists(r.Name): // the types of extensions are not described
		return ""
	case !slices.Contains(c.Schema.Roles[s.current.role].Schemas, r.Name.Schema):
		return c.lacks(s.current, "USAGE", "the schema "+r.Name.Schema)
	case r.SearchPath == nil:
		return ""
	}
	bound := schemasWith(r, r.SearchPath, exists)
	usable := schemasWith(r, c.usablePath(r, s), exists)
	for _, schema := range usable {
		if !slices.Contains(bound, schema) {
			return meansOther(r, schema)
		}
	}
	if !slices.Contains(usable, r.Name.Schema) {
		return fmt.Sprintf("its search path lacks the schema of %s; write that name with its schema", r.Name)
	}
	// A function that sets a path may read a view. The binder can then resolve the view's calls with either path.
	if s.boundPath != nil && *s.boundPath != nil && !slices.Equal(schemasWith(r, *s.boundPath, exists), bound) {
		return fmt.Sprintf("the meaning of %s depends on its caller's search path; write that name with its schema", r.Name.Name)
	}
	return ""
}

func meansOther(r sqlexpr.Resolved, schema string) string {
	other := relname.Name{Schema: schema, Name: r.Name.Name}
	return fmt.Sprintf("%s can mean %s in the database, but would mean %s here; write that name with its schema",
		r.Name.Name, other.SQL(), r.Name.SQL())
}

// usablePath returns the schemas in which PostgreSQL looks up a name.
func (c *accessCheck) usablePath(r sqlexpr.Resolved, s session) (usable []string) {
	path := r.SearchPath
	if s.boundPath != nil {
		path = pgsource.SchemasIn(s.path)
	} else if c.Schema.UserSchemaFirst {
		path = append([]string{pgsource.UserSchema}, path...)
	}
	role := c.Schema.Roles[s.current.role]
	for _, schema := range path {
		if schema == pgsource.UserSchema {
			schema = role.Name
		}
		if slices.Contains(role.Schemas, schema) {
			usable = append(usable, schema)
		}
	}
	return usable
}

// schemasWith returns the schemas of a path that have an object with the name of r.
func schemasWith(r sqlexpr.Resolved, path []string, exists func(relname.Name) bool) []string {
	return slices.DeleteFunc(slices.Clone(path), func(schema string) bool {
		return !exists(relname.Name{Schema: schema, Name: r.Name.Name})
	})
}

func (c *accessCheck) hasRelation(name relname.Name) bool {
	return c.byName[name] != nil || c.table(name) != nil
}

func (c *accessCheck) hasFunction(name relname.Name) bool {
	return slices.ContainsFunc(c.Schema.Functions, func(f *pgsource.SchemaFunction) bool { return f.Name == name })
}

func (c *accessCheck) hasType(name relname.Name) bool {
	return slices.ContainsFunc(c.Schema.Types, func(t pgsource.SchemaType) bool { return t.Name == name })
}
