package pgsource

import (
	"context"
	_ "embed"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
)

//go:embed schema_roles.sql
var rolesQuery string

// Role has the privileges of a role on the objects that the views may need. The zero value has none.
type Role struct {
	Name      string        `json:"name"`
	Schemas   []string      `json:"schemas"`   // USAGE
	Functions []uint32      `json:"functions"` // EXECUTE
	Relations []SelectGrant `json:"relations"`
}

// SelectGrant is the privilege to read a table or a view, except for some of its columns.
type SelectGrant struct {
	relname.Name
	Except []string `json:"except"`
}

// Grant returns nil if the role may read no column of a relation.
func (r Role) Grant(relation relname.Name) *SelectGrant {
	if i := slices.IndexFunc(r.Relations, func(g SelectGrant) bool { return g.Name == relation }); i >= 0 {
		return &r.Relations[i]
	}
	return nil
}

// readRoles sets s.Roles. needed has the relations that the views may read.
func (s *Schema) readRoles(ctx context.Context, c *conn, needed map[relname.Name]bool) error {
	const op = "read the privileges"
	var roles, functions, types []uint32
	for _, v := range s.Views {
		roles = append(roles, v.Owner)
		functions = append(functions, v.Needs.Functions...)
		types = append(types, v.Needs.Types...)
	}
	for _, f := range s.Functions {
		if f.Definer != 0 && slices.Contains(functions, f.OID) {
			roles = append(roles, f.Definer)
		}
	}
	var schemas, names []string
	for n := range needed { // order: the query sorts them
		schemas = append(schemas, n.Schema)
		names = append(names, n.Name)
	}
	parameters := strings.NewReplacer("$roles", oidArray(roles), "$functions", oidArray(functions),
		"$types", oidArray(types), "$schemas", nameArray(schemas), "$names", nameArray(names))
	row, err := c.values(ctx, op, byIndex+parameters.Replace(rolesQuery), 1)
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(row[0]), &s.Roles); err != nil {
		return failure(op, err)
	}
	return nil
}

// UserSchema stands in a search path for the schema that has the name of the current role.
const UserSchema = "$user"

// SchemasIn returns the names in a search path that the server has printed.
func SchemasIn(path string) (schemas []string) {
	for _, written := range schemaInPath.FindAllString(path, -1) {
		if !strings.HasPrefix(written, `"`) {
			written = strings.ToLower(written)
		}
		schemas = append(schemas, relname.Split(written)[0])
	}
	return schemas
}
