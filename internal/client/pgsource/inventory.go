package pgsource

import (
	"context"
	_ "embed"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

//go:embed inventory.sql
var inventoryQuery string

//go:embed inventory_probe.sql
var inventoryProbe string

const opInventory = "check the definitions"

// objectClass is the OID of a system catalog. These are the same in all versions.
type objectClass uint32

const (
	typeClass     objectClass = 1247
	functionClass objectClass = 1255
	relationClass objectClass = 1259
	castClass     objectClass = 2605
)

// objectID has an object's class in its upper half, and its OID in the lower.
type objectID int64

func (c objectClass) id(oid uint32) objectID { return objectID(c)<<32 | objectID(oid) }
func (id objectID) class() objectClass       { return objectClass(id >> 32) }
func (id objectID) oid() uint32              { return uint32(id) }

// digest is a hash that the server has computed. The sum of several is a digest of all of them.
type digest int64

// object is a relation, a type, a function, a schema, or anything else that a view can depend on.
type object struct {
	Uses []objectID `json:"uses"`
	// Stamp changes with its own definition and privileges.
	Stamp digest `json:"stamp"`
	// Version changes with a relation's row in pg_class: also when a change is undone, and when it is truncated.
	Version digest `json:"version"`
	// Statistics changes when a table is analyzed.
	Statistics digest `json:"statistics"`
	// Body is the code of a function. The server does not know what that uses, so the names in it count.
	Body string `json:"body"`
}

// inventory lists what the followed views depend on, as of one snapshot. It costs much less than a description.
type inventory struct {
	System      string `json:"system"`
	Database    string `json:"database"`
	DatabaseOID uint32 `json:"database_oid"`
	Timeline    int    `json:"timeline"`
	// Views has all views of the database, because any of them can be renamed to one that is followed.
	Views []listedView `json:"views"`
	// Roots are the followed views, the named relations and types, and the user's casts, operators and aggregates.
	Roots []objectID `json:"roots"`
	// Mentioned has the objects that have the name of one of search.words.
	Mentioned map[string][]objectID `json:"mentioned"`
	// Objects has those of Roots and Mentioned, and all that they use.
	Objects map[objectID]object `json:"objects"`
	// Roles has our own, the objects' owners, and the roles that those are members of.
	Roles []uint32 `json:"roles"`
	// Access changes with these roles, and with the publication's options and schemas.
	Access digest `json:"access"`
	// Settings changes if the SessionSettings may have. Any new schema can be one of the search path.
	Settings string `json:"settings"`
}

type listedView struct {
	relname.Name
	OID uint32 `json:"oid"`
}

// search says where an inventory begins.
type search struct {
	selects     func(view relname.Name) bool
	named       []relname.Name
	types       []string // possible names of types, in any schema
	publication string

	// These follow from the last inventory, and are sorted.
	views []uint32 // the selected ones
	words []string // the names in the bodies of the needed functions

	newestView uint32 // the greatest OID of a view that addNewViews has found
}

// run takes inventories until one has found no other views and words than it began with. Usually that is the first.
func (s *search) run(ctx context.Context, c *conn) (*inventory, error) {
	if err := s.addNewViews(ctx, c); err != nil {
		return nil, err
	}
	for {
		inv, err := s.read(ctx, c)
		if err != nil {
			return nil, err
		}
		views := inv.selected(s.selects)
		words := inv.words()
		if slices.Equal(views, s.views) && slices.Equal(words, s.words) {
			return inv, nil
		}
		s.views = views
		s.words = words
	}
}

const newViewsQuery = `SELECT coalesce(json_agg(v), '[]') FROM pg_rewrite r, LATERAL (
	SELECT c.oid::int8, nspname AS schema, relname AS name FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE c.oid = ev_class AND NOT starts_with(nspname, 'pg_') OFFSET 0) v
WHERE ev_class > $1::oid AND ev_class >= 16384 AND ev_type = '1'`

// addNewViews adds the selected views with a greater OID than all before, which saves an inventory. That finds any others.
func (s *search) addNewViews(ctx context.Context, c *conn) error {
	row, err := c.repeated(ctx, opInventory, "new_views", newViewsQuery, oidText(s.newestView))
	if err != nil {
		return err
	}
	var found inventory
	if err := json.Unmarshal([]byte(row[0]), &found.Views); err != nil {
		return failure(opInventory, err)
	}
	for _, v := range found.Views {
		s.newestView = max(s.newestView, v.OID)
	}
	s.views = sortedSet(slices.Concat(s.views, found.selected(s.selects)))
	return nil
}

func (s *search) read(ctx context.Context, c *conn) (*inventory, error) {
	var schemas, names []string
	for _, n := range s.named {
		schemas = append(schemas, n.Schema)
		names = append(names, n.Name)
	}
	row, err := c.repeated(ctx, opInventory, "inventory", inventoryQuery, oidArray(s.views),
		nameArray(schemas), nameArray(names), nameArray(s.words), sqldb.Literal(s.publication), nameArray(s.types))
	if err != nil {
		return nil, err
	}
	inv := new(inventory)
	if err := json.Unmarshal([]byte(row[0]), inv); err != nil {
		return nil, failure(opInventory, err)
	}
	for id, o := range inv.Objects { // order: each is changed by itself
		for _, name := range namesIn(o.Body) {
			o.Uses = append(o.Uses, inv.Mentioned[name]...)
		}
		inv.Objects[id] = o
	}
	return inv, nil
}

// probe returns the probeQuery whose result changes if the search may no longer find an inventory.
func (s *search) probe(inv *inventory) string {
	relations := inv.oids(relationClass)
	for _, v := range inv.Views {
		relations = append(relations, v.OID)
	}
	names := slices.Concat(s.words, s.types)
	for _, n := range s.named {
		names = append(names, n.Name)
	}
	parameters := strings.NewReplacer(
		"$all_types", strconv.FormatBool(len(s.views) == 0),
		"$names", nameArray(names), "$types", oidArray(inv.oids(typeClass)), "$roles", oidArray(inv.Roles),
		"$publication", sqldb.Literal(s.publication), "$database", oidText(inv.DatabaseOID)+"::oid")
	return probeQuery(relations, parameters.Replace(inventoryProbe))
}

func (inv *inventory) selected(selects func(relname.Name) bool) (views []uint32) {
	for _, v := range inv.Views {
		if selects(v.Name) {
			views = append(views, v.OID)
		}
	}
	return sortedSet(views)
}

// words returns the names in the functions that the roots need, sorted.
func (inv *inventory) words() (all []string) {
	for _, o := range inv.reachable(inv.Roots...) { // order: sorted below
		all = append(all, namesIn(o.Body)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// reachable returns some objects and all that they use, at any depth.
func (inv *inventory) reachable(from ...objectID) map[objectID]object {
	all := map[objectID]object{}
	for queue := slices.Clone(from); len(queue) > 0; queue = queue[1:] {
		id := queue[0]
		if _, seen := all[id]; !seen {
			all[id] = inv.Objects[id]
			queue = append(queue, inv.Objects[id].Uses...)
		}
	}
	return all
}

// oids returns the objects of one class.
func (inv *inventory) oids(class objectClass) []uint32 { return oidsIn(inv.Objects, class) }

func oidsIn[T any](objects map[objectID]T, class objectClass) (oids []uint32) {
	for _, id := range slices.Sorted(maps.Keys(objects)) {
		if id.class() == class {
			oids = append(oids, id.oid())
		}
	}
	return oids
}

func (inv *inventory) sameServer(o *inventory) bool {
	sameDatabase := inv.Database == o.Database && inv.DatabaseOID == o.DatabaseOID
	return sameDatabase && inv.System == o.System && inv.Timeline == o.Timeline
}

func (inv *inventory) sameDefinitions(o *inventory) bool {
	same := func(a, b object) bool { return a.Stamp == b.Stamp }
	return inv == o || inv.sameServer(o) && inv.Access == o.Access && maps.EqualFunc(inv.Objects, o.Objects, same)
}

func (inv *inventory) sameVersions(o *inventory) bool {
	return maps.EqualFunc(inv.Objects, o.Objects, func(a, b object) bool { return a.Version == b.Version })
}

// keys returns for each object a digest of all that its description depends on.
func (inv *inventory) keys() map[objectID]digest {
	common := inv.Access
	for _, oid := range inv.oids(castClass) { // a view depends on the function of a cast, but not on the cast
		common += inv.deepStamp(castClass.id(oid))
	}
	keys := make(map[objectID]digest, len(inv.Objects))
	for id, o := range inv.Objects { // order: it fills a map
		keys[id] = common + inv.deepStamp(id) + o.Statistics
	}
	return keys
}

func (inv *inventory) deepStamp(id objectID) (sum digest) {
	for _, o := range inv.reachable(id) { // order: a sum
		sum += o.Stamp + o.Version
	}
	return sum
}
