package pgsource

import (
	"context"
	_ "embed"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
)

//go:embed schema_views.sql
var definitionsQuery string

// Definitions are the views and functions of a database, apart from those of extensions. Their SQL is spelled as in a
// dump, where each name that is not built in has its schema.
type Definitions struct {
	// Views has the selected views and those that they need. Each follows those that it reads.
	Views     []*SchemaView
	Functions []*SchemaFunction
	// Overrides has the user-defined casts and operators that have a function.
	Overrides []Override
	// Roles has the owners of the views and of their SECURITY DEFINER functions, by OID.
	Roles map[uint32]Role
}

// Override is a user-defined cast or operator.
type Override struct {
	Statement string
	OfDomain  bool // it is an operator with a domain as an operand
}

// SchemaView is a plain or a materialized view.
type SchemaView struct {
	relname.Name
	OID          uint32   `json:"oid"`
	Materialized bool     `json:"materialized"`
	Query        string   `json:"-"`
	Indexes      []string `json:"-"` // as statements
	// Cast has the types of a user-defined cast whose function the query uses, as in "a AS b". It may be empty.
	Cast string `json:"cast"`
	// Operator is a user-defined operator that the query uses, with the types of its operands. It may be empty.
	Operator string `json:"operator"`
	// GroupingKeys is the number of keys of all GROUP BY clauses that have grouping sets. Query may spell two of them alike.
	GroupingKeys int `json:"grouping_keys"`
	// Needs includes what its functions need.
	Needs Needs `json:"needs"`
	// Selected is false if it is listed only because another view needs it.
	Selected bool `json:"-"`

	Owner           uint32 `json:"owner"`
	SecurityInvoker bool   `json:"security_invoker"`
}

// SchemaFunction is a function or an aggregate.
type SchemaFunction struct {
	relname.Name
	OID       uint32 `json:"oid"`
	Statement string `json:"statement"` // empty for an aggregate or a window function
	Body      string `json:"body"`      // empty unless it is written as a string
	Needs     Needs  `json:"needs"`
	Definer   uint32 `json:"definer"` // its owner if it is SECURITY DEFINER, and otherwise 0
	// Declaration is a statement with the name and the parameters of an aggregate or a window function.
	Declaration string `json:"declaration"`
	// SearchPath is the one that it sets, as SQL. It may be empty.
	SearchPath string `json:"search_path"`
	// LikeBuiltIn says that a built-in function has the same name and parameters.
	LikeBuiltIn bool `json:"like_built_in"`
}

// Needs is what a view or a function refers to.
type Needs struct {
	Reads     []ColumnName `json:"reads"`
	Functions []uint32     `json:"functions"`
	Types     []uint32     `json:"types"`
	// Mentions has the tables and views whose names occur in the body of a function, which may or may not read them.
	// They are described, so that the binder can find those that it does read.
	Mentions []relname.Name `json:"-"`
}

// ColumnName names a column of a table or a view. Column is empty for the relation as a whole.
type ColumnName struct {
	relname.Name
	Column string `json:"column"`
}

// readDefinitions sets s.Definitions, and returns the relations that the selected views need. selects may be nil.
func (s *Schema) readDefinitions(
	ctx context.Context, c *conn, selects func(relname.Name) bool, within *scope,
) (map[relname.Name]bool, error) {
	const op = "read the views"
	query := strings.Replace(definitionsQuery, "$views", strconv.FormatBool(selects != nil), 1)
	row, err := c.whenUnlocked(ctx, op, within.limit(query), 1)
	if err != nil {
		return nil, err
	}
	var found struct {
		Views, Functions []listedObject
		Overrides        []Override
	}
	if err := json.Unmarshal([]byte(row[0]), &found); err != nil {
		return nil, failure(op, err)
	}
	if s.Views, err = decodeListed[SchemaView](within, relationClass, found.Views); err != nil {
		return nil, failure(op, err)
	}
	if s.Functions, err = decodeListed[SchemaFunction](within, functionClass, found.Functions); err != nil {
		return nil, failure(op, err)
	}
	s.Overrides = found.Overrides
	for _, v := range s.Views {
		v.Selected = selects(v.Name)
	}
	for _, t := range s.Tables {
		for i, column := range t.Columns {
			if column.Generated != "" {
				t.Columns[i].GeneratedNeeds = s.withCalled(s.namedIn(column.Generated))
			}
		}
	}
	return s.keepNeededViews(), nil
}

// keepNeededViews reduces and sorts s.Views, and returns the relations that the remaining ones need.
func (s *Schema) keepNeededViews() map[relname.Name]bool {
	views := map[relname.Name]*SchemaView{}
	for _, v := range s.Views {
		views[v.Name] = v
	}
	needed := map[relname.Name]bool{}
	open := map[relname.Name]bool{} // the views that are being visited
	var sorted []*SchemaView
	var queue []relname.Name
	var visit func(relname.Name)
	visit = func(name relname.Name) {
		v, seen := views[name], needed[name]
		needed[name] = true
		if v == nil || seen {
			return
		}
		open[name] = true
		defer delete(open, name)
		v.Needs = s.withCalled(v.Needs)
		for _, read := range v.Needs.Reads {
			visit(read.Name)
		}
		for _, mentioned := range v.Needs.Mentions {
			if readsAny(views, mentioned, open) { // it must come later, and the word probably means something else
				queue = append(queue, mentioned)
			} else {
				visit(mentioned)
			}
		}
		sorted = append(sorted, v)
	}
	for _, v := range s.Views {
		if v.Selected {
			queue = append(queue, v.Name)
		}
	}
	for ; len(queue) > 0; queue = queue[1:] {
		visit(queue[0])
	}
	s.Views = sorted
	return needed
}

// readsAny reports whether a relation is or reads one of some targets, at any depth.
func readsAny(views map[relname.Name]*SchemaView, name relname.Name, targets map[relname.Name]bool) bool {
	seen := map[relname.Name]bool{}
	for queue := []relname.Name{name}; len(queue) > 0; queue = queue[1:] {
		if targets[queue[0]] {
			return true
		}
		if v := views[queue[0]]; v != nil && !seen[v.Name] {
			seen[v.Name] = true
			for _, read := range v.Needs.Reads {
				queue = append(queue, read.Name)
			}
		}
	}
	return false
}

// withCalled adds what the functions of n need, and those that they call. A function that is found by a word in another
// may never be called, so its relations count only as mentioned.
func (s *Schema) withCalled(n Needs) Needs {
	for done := 0; done < len(n.Functions); done++ {
		if f := s.Function(n.Functions[done]); f != nil {
			n.Add(f.Needs)
		}
	}
	recorded := len(n.Functions)
	for done := 0; done < len(n.Functions); done++ {
		f := s.Function(n.Functions[done])
		if f == nil {
			continue
		}
		n.Add(s.namedIn(f.Body))
		if done >= recorded {
			n.Add(Needs{Functions: f.Needs.Functions, Types: f.Needs.Types, Mentions: f.Needs.Relations()})
		}
	}
	return n
}

// Function returns one of Functions, or nil.
func (d *Definitions) Function(oid uint32) *SchemaFunction {
	if i := slices.IndexFunc(d.Functions, func(f *SchemaFunction) bool { return f.OID == oid }); i >= 0 {
		return d.Functions[i]
	}
	return nil
}

// Add adds other needs.
func (n *Needs) Add(other Needs) {
	n.Reads = append(n.Reads, other.Reads...)
	n.Mentions = append(n.Mentions, other.Mentions...)
	n.Types = append(n.Types, other.Types...)
	for _, oid := range other.Functions {
		if !slices.Contains(n.Functions, oid) {
			n.Functions = append(n.Functions, oid)
		}
	}
}

var identifier = regexp.MustCompile(`[\pL_][\pL\pN_$]*`)

// quotedIdentifier matches at the start of a text. No name has more than 63 characters.
var quotedIdentifier = regexp.MustCompile(`^"((?:[^"]|""){1,63})"`)

// namesIn returns all that may be a name in some code. Any double quote may begin one, because the code may be in any
// language, and a comment or a string may have an odd number of them.
func namesIn(code string) []string {
	names := identifier.FindAllString(strings.ToLower(code), -1)
	for i, r := range code {
		if r != '"' {
			continue
		}
		if match := quotedIdentifier.FindStringSubmatch(code[i:]); match != nil {
			names = append(names, strings.ReplaceAll(match[1], `""`, `"`))
		}
	}
	return names
}

// namedIn returns all that has the name of a word in some code. PostgreSQL records no dependencies for the body of a
// function that is a string, and declaring too much does no harm.
func (s *Schema) namedIn(code string) (n Needs) {
	names := namesIn(code)
	occurs := func(name relname.Name) bool { return slices.Contains(names, name.Name) }
	for _, f := range s.Functions {
		if f.Statement != "" && occurs(f.Name) {
			n.Functions = append(n.Functions, f.OID)
		}
	}
	for _, t := range s.Types {
		if occurs(t.Name) {
			n.Types = append(n.Types, t.OID)
		}
	}
	for _, t := range s.Tables {
		if occurs(t.Name) {
			n.Mentions = append(n.Mentions, t.Name)
		}
	}
	for _, v := range s.Views {
		if occurs(v.Name) {
			n.Mentions = append(n.Mentions, v.Name)
		}
	}
	return n
}

// HidingBuiltIn returns a function that the bodies of some others may call in place of a built-in one, because a search
// path has its schema before pg_catalog. It returns nil if there is none.
func (s *Schema) HidingBuiltIn(called []uint32) *SchemaFunction {
	schemas := beforeCatalog(s.SearchPath)
	var words []string
	for _, oid := range called {
		if f := s.Function(oid); f != nil { // its path also applies to the functions that it calls
			schemas = append(schemas, beforeCatalog(f.SearchPath)...)
			words = append(words, identifier.FindAllString(strings.ToLower(f.Body), -1)...)
		}
	}
	for _, f := range s.Functions {
		isEarly := slices.Contains(schemas, f.Schema) || slices.Contains(schemas, relname.Quote(f.Schema))
		if f.LikeBuiltIn && isEarly && slices.Contains(words, f.Name.Name) {
			return f
		}
	}
	return nil
}

var schemaInPath = regexp.MustCompile(`("[^"]*")+|[^",\s]+`)

// beforeCatalog returns the schemas, as SQL, that a search path has before pg_catalog. That is first unless it is listed.
func beforeCatalog(path string) []string {
	schemas := schemaInPath.FindAllString(path, -1)
	return schemas[:max(slices.Index(schemas, "pg_catalog"), 0)]
}
