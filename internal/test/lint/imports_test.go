package lint

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// folders are those of internal/, from low to high. A package must not depend on a higher folder, whether directly or
// through a public package.
var folders = []string{"base", "format", "client", "plan", "compile", "op", "lang", "runtime", "operate", "test"}

// layerOf places the packages of the folders that are cut by concept. Each obeys the rules of one of the folders above.
// The longest matching path applies.
var layerOf = map[string]string{
	"internal/change":                  "runtime",
	"internal/change/plantext":         "format",
	"internal/change/changeplan":       "plan",
	"internal/change/fillplan":         "plan",
	"internal/change/plandiff":         "plan",
	"internal/change/continuity":       "compile",
	"internal/change/succession":       "compile",
	"internal/change/relayout":         "op",
	"internal/cluster":                 "runtime",
	"internal/cluster/fabric":          "client",
	"internal/server":                  "base",
	"internal/upgrade/misread":         "base",
	"internal/upgrade/misread/columns": "op",
	"internal/upgrade/queries":         "compile",
	"internal/upgrade":                 "runtime",
}

// ceilings says for public packages which is the highest folder that they may depend on. Package engine wraps the
// runtime, and the operations are built on top of both.
var ceilings = map[string]string{
	"pebblestate": "op", "savepoint": "op", "server": "base", "engine": "runtime", "replay": "runtime",
}

// frontEnds are the languages of pipeline files. Neither depends on the other, and what they share depends on neither.
var frontEnds = []string{"internal/lang/sql", "internal/lang/yaml"}

// mayUseFrontEnd reports whether a package of internal/lang may depend on dep, as far as the front ends are concerned.
func mayUseFrontEnd(name, dep string) bool {
	if name == "internal/lang/starter" { // it writes files in both languages
		return true
	}
	return !slices.ContainsFunc(frontEnds, func(dir string) bool { return within(dep, dir) && !within(name, dir) })
}

// common are the libraries that any package may import, except for the coordinator.
var common = []string{
	"github.com/cenkalti/backoff", "github.com/cespare/xxhash", "github.com/hashicorp/go-hclog",
	"golang.org/x/sync", "golang.org/x/sys", "golang.org/x/text",
}

const (
	pebble     = "github.com/cockroachdb/pebble"
	compress   = "github.com/klauspost/compress"
	prometheus = "github.com/prometheus/client_golang"
	exprLang   = "github.com/expr-lang/expr"
)

// owners says which packages, or folders of packages, may import each other library.
var owners = map[string][]string{
	"unsafe": {"internal/base/mem"},
	"C":      {"internal/base/malloc"},

	// Stores and servers. The test kits import Pebble for its file systems.
	pebble:                      {"pebblestate", "internal/operate/scripted", "replay/replaytest"},
	"github.com/twmb/franz-go":  {"connect/kafka", "connect/schema", "daemon", "emitter/kafka", "internal/client/kafkaconn", "sink/kafkasink", "txstate/kafkagroup", "txstate/kafkajournal"},
	"github.com/jcmturner":      {"emitter/kafka"},
	"github.com/go-zookeeper":   {"internal/client/zkconn", "internal/client/storm/stormzk", "txstate/zkstore"},
	"github.com/jackc/pgx":      {"internal/client/pgsource", "internal/client/sqldb", "internal/operate/pgserve", "internal/operate/pgvalue"},
	"modernc.org/sqlite":        {"internal/client/sqlitedb"},
	"github.com/redis/go-redis": {"internal/client/redisdb"},
	"github.com/Azure":          {"connect/blob/azure"},
	"github.com/aws":            {"connect/blob/s3"},
	"golang.org/x/oauth2":       {"emitter/kafka", "internal/client/catalogs"},
	"gocloud.dev":               {"connect/blob"},

	// Tables in a lake. Only programs that ask for them link these (docs/adr/0013).
	"github.com/apache/iceberg-go": {"emitter/icebergsource", "internal/client/catalogs", "sink/icebergsink"},
	"github.com/apache/arrow-go":   {"emitter/icebergsource"},
	"github.com/google/uuid":       {"internal/client/catalogs", "sink/icebergsink"},

	// Copy-on-write trees. Pebble links this library too.
	"github.com/RaduBerinde/btreemap": {"internal/runtime/compute"},

	// Formats.
	compress:                        {"emitter/file", "internal/format", "internal/runtime/inbox", "internal/runtime/outbox", "pebblestate", "savepoint", "sink/filesink"},
	"github.com/fsnotify":           {"internal/base/fswatch"},
	"github.com/pierrec/lz4":        {"emitter/file"},
	"github.com/andybalholm/brotli": {"emitter/file/container"},
	"github.com/mikelolasagasti/xz": {"emitter/file/container"},
	"github.com/parquet-go":         {"emitter/file/container", "internal/format/parquetrow", "sink/icebergsink"},
	"github.com/twmb/avro":          {"connect/schema", "emitter/file/container", "internal/format"},
	"github.com/bufbuild":           {"internal/format"},
	"google.golang.org":             {"connect/schema", "internal/format", "internal/lang/sql/parse"},
	"github.com/goccy/go-yaml":      {"internal/lang/yaml"},

	// The parser and the syntax tree of expr-lang would add 20 MB to the binary (docs/adr/0013).
	exprLang + "/file":            {"internal/lang"},
	exprLang + "/parser/lexer":    {"internal/lang"},
	exprLang + "/parser/operator": {"internal/lang"},
	exprLang + "/parser/utils":    {"internal/lang"},

	// PostgreSQL's parser is behind one package. The rest of the SQL front end uses only its syntax tree.
	"github.com/sqlc-dev/oliphant/parser": {"internal/lang/sql/parse"},
	"github.com/sqlc-dev/oliphant/ast":    {"internal/lang/sql", "internal/operate/adhoc", "internal/operate/pgcatalog", "internal/operate/pgserve"},

	// Commands and metrics.
	prometheus:                      {"admin", "engine", "internal/operate", "internal/runtime/run", "internal/server"},
	"github.com/spf13":              {"daemon", "internal/operate"},
	"github.com/mattn/go-isatty":    {"internal/operate"},
	"github.com/mattn/go-runewidth": {"internal/operate", "spec/spectest"},
	"github.com/vbauerster/mpb":     {"internal/operate"},

	// Test kits.
	"github.com/cockroachdb/datadriven": {"coordinator/coordtest"},
	"go.uber.org/goleak":                {"emitter/emittertest"},
	"pgregory.net/rapid":                {"emitter/emittertest", "txstate/txstatetest"},
}

// tools are the folders that are not part of the product. They may import any library but unsafe and C.
var tools = []string{"bench", "examples", "internal/test", "scripts"}

// impure are the packages of the standard library that a pure state machine has no use for.
var impure = []string{"context", "crypto/rand", "io", "log", "math/rand", "net", "os", "sync", "syscall", "testing"}

// within reports whether a path is one of dirs, or below one.
func within(path string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") })
}

// isLibrary reports whether an import path is that of another module.
func isLibrary(path string) bool {
	host, _, _ := strings.Cut(path, "/")
	return strings.Contains(host, ".") && !within(path, module)
}

// height is the index of a package's layer in folders, or -1.
func height(name string) int {
	for dir := name; dir != "."; dir = filepath.Dir(dir) {
		if layer, ok := layerOf[dir]; ok {
			return slices.Index(folders, layer)
		}
	}
	return slices.IndexFunc(folders, func(folder string) bool { return within(name, "internal/"+folder) })
}

// graph holds the import paths of each package of this module, by name.
type graph map[string][]string

// reach lists a package and those of this module that it depends on.
func (g graph) reach(name string) []string {
	all := []string{name}
	for i := 0; i < len(all); i++ {
		for _, path := range g[all[i]] {
			if to, ours := strings.CutPrefix(path, module+"/"); ours && !slices.Contains(all, to) {
				all = append(all, to)
			}
		}
	}
	return all
}

// faults lists the rules that a package breaks.
func (g graph) faults(name string) (all []string) {
	if within(name, "internal") && height(name) < 0 {
		all = append(all, "is in none of the folders of internal/")
	}
	for _, path := range g[name] {
		if !mayImport(name, path) {
			all = append(all, "may not import "+path)
		}
	}
	for _, dep := range g.reach(name) {
		if within(name, "internal/lang") && !mayUseFrontEnd(name, dep) {
			all = append(all, "may not depend on the front end "+dep)
		}
		if height(name) >= 0 && height(dep) > height(name) || within(dep, "internal/test") && !within(name, tools...) {
			all = append(all, "may not depend on "+dep+", which is in a higher folder")
		}
		if ceiling, ok := ceilings[name]; ok && height(dep) > slices.Index(folders, ceiling) {
			all = append(all, "may not depend on "+dep+", which is above internal/"+ceiling)
		}
		if dep == "engine" && height(name) == slices.Index(folders, "runtime") {
			all = append(all, "may not depend on engine, which wraps the runtime")
		}
	}
	return all
}

func mayImport(name, path string) bool {
	switch {
	case name == "coordinator": // it does no I/O, starts no goroutine and logs nothing
		return path == module+"/batch" || !isLibrary(path) && !within(path, module, "unsafe") && !within(path, impure...)
	case name == "internal/runtime/timing" && (isLibrary(path) || within(path, impure...)): // nor does this machine
		return false
	case isLibrary(path) && (within(name, tools...) || within(path, common...)):
		return true
	}
	for library, dirs := range owners {
		if within(path, library) {
			return within(name, dirs...)
		}
	}
	return !isLibrary(path)
}

func TestImports(t *testing.T) {
	g := graph{}
	for _, p := range loadTree(t).ours {
		g[p.name()] = p.Imports
	}
	for _, name := range slices.Sorted(maps.Keys(g)) {
		for _, fault := range g.faults(name) {
			t.Errorf("%s %s", name, fault)
		}
	}
}

func TestWhichImportsAreRefused(t *testing.T) {
	const kafka = "github.com/twmb/franz-go/pkg/kgo"
	for _, c := range []struct {
		name, path string
		refused    bool
	}{
		{"coordinator", module + "/batch", false},
		{"coordinator", module + "/txstate", true},
		{"coordinator", "time", false},
		{"coordinator", "os/exec", true},
		{"coordinator", "github.com/hashicorp/go-hclog", true},
		{"internal/runtime/timing", "sync/atomic", true},
		{"internal/op/a", module + "/internal/plan", false},
		{"internal/op/a", module + "/internal/op/b", false},
		{"internal/plan", module + "/internal/op/b", true},
		{"internal/op/a", module + "/spec", true},
		{"internal/operate/a", module + "/spec", false},
		{"internal/runtime/a", module + "/engine", true},
		{"internal/operate/a", module + "/engine", false},
		{"internal/change/migrate", module + "/engine", true},
		{"internal/change/plandiff", module + "/internal/change/migrate", true},
		{"internal/change/migrate", module + "/internal/change/plandiff", false},
		{"engine", module + "/internal/runtime/a", false},
		{"engine", module + "/internal/operate/a", true},
		{"internal/lang/sql", module + "/internal/lang/yaml/steps", true},
		{"internal/lang/decl", module + "/internal/lang/sql/sqlexpr", true},
		{"internal/lang/sql", module + "/internal/lang/sql/sqlexpr", false},
		{"internal/lang/sql", module + "/internal/lang/decl", false},
		{"internal/new", "fmt", true},
		{"daemon", module + "/internal/test/testenv", true},
		{"emitter/kafka", kafka, false},
		{"emitter/kafka", "github.com/twmb/franz-gopher", true},
		{"sink/filesink", kafka, true},
		{"daemon", module + "/emitter/kafka", false},
		{"internal/lang/a", exprLang + "/parser", true},
		{"internal/base/mem", "unsafe", false},
		{"bench", "unsafe", true},
		{"bench", kafka, false},
	} {
		g := graph{"spec": {module + "/internal/runtime/run"}, "emitter/kafka": {kafka}}
		g[c.name] = []string{c.path}
		if faults := g.faults(c.name); (len(faults) > 0) != c.refused {
			t.Errorf("%s importing %s: %q", c.name, c.path, faults)
		}
	}
}
