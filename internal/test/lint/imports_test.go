package lint

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// rule says what a package may import besides the standard library, itself excepted.
type rule struct {
	ours    []string // names within the module; "…/*" stands for all below
	clients []string // prefixes of other modules' import paths
	// bare packages may import neither batch nor the helpers; all others may.
	bare bool
	// any lifts all limits but that on unsafe: programs and what ties everything together.
	any bool
}

// helpers are packages without side effects that everyone but the bare may use.
var helpers = []string{
	"batch", "decimal", "doctor",
	"internal/format/csvscan", "internal/base/enc", "internal/base/invariant", "internal/format/jsonscan", "internal/base/keytable", "internal/base/mem", "internal/base/names", "internal/base/value",
	"internal/base/platform", "internal/base/timefmt", "internal/base/remedy", "internal/format/schemaid",
	"internal/base/embedded", "internal/format/jsontag", "internal/base/safetext", "internal/base/secret",
}

// Modules that many packages use, and that are no client of anything.
const (
	hclog    = "github.com/hashicorp/go-hclog"
	xxhash   = "github.com/cespare/xxhash/v2"
	xsync    = "golang.org/x/sync"
	pebble   = "github.com/cockroachdb/pebble/v2"
	franz    = "github.com/twmb/franz-go"
	zk       = "github.com/go-zookeeper/zk"
	yaml     = "github.com/goccy/go-yaml"
	exprLang = "github.com/expr-lang/expr"
	lz       = "github.com/klauspost/compress"
	rapid    = "pgregory.net/rapid"
	data     = "github.com/cockroachdb/datadriven"
	leak     = "go.uber.org/goleak"
)

// table is the order of the packages: each may import what stands in its row. Clients of servers stay in the packages
// named after them; pebble is pebblestate's alone, but for the file systems that the test kit gives it.
var table = map[string]rule{
	// Values and interfaces.
	"batch":       {bare: true},
	"coordinator": {ours: []string{"batch"}, bare: true},
	"decimal":     {bare: true},
	"doctor":      {ours: []string{"batch"}, clients: []string{hclog}, bare: true},
	"window":      {bare: true},
	"txstate":     {},
	"emitter":     {clients: []string{hclog}},
	"codec":       {},
	"state":       {ours: []string{"window"}, clients: []string{xxhash}, bare: true},
	"agg":         {ours: []string{"internal/base/aggfunc", "internal/base/vec", "state"}, clients: []string{xxhash}},
	"sink":        {},
	"bucket":      {},

	// Helpers.
	"internal/base/safetext":    {bare: true},
	"internal/lang/starter":     {ours: []string{"internal/compile/dataflow", "internal/base/humanize"}},
	"internal/runtime/notice":   {ours: []string{"internal/base/humanize", "internal/plan"}, clients: []string{hclog}},
	"internal/base/secret":      {bare: true},
	"internal/base/embedded":    {},
	"internal/format/jsontag":   {},
	"internal/format/csvscan":   {ours: []string{"batch"}, bare: true},
	"internal/base/enc":         {},
	"internal/format/schemaid":  {},
	"internal/base/invariant":   {bare: true},
	"internal/format/jsonscan":  {clients: []string{"golang.org/x/sys/cpu"}, bare: true},
	"internal/base/keytable":    {bare: true},
	"internal/base/malloc":      {bare: true},
	"internal/base/mem":         {ours: []string{"decimal"}, bare: true},
	"internal/base/names":       {bare: true},
	"internal/base/remedy":      {},
	"internal/base/scratch":     {ours: []string{"internal/base/platform"}, bare: true},
	"internal/base/value":       {ours: []string{"state"}},
	"internal/format/jsonvalue": {ours: []string{"internal/base/vec"}},
	"internal/base/timefmt":     {ours: []string{"window"}},
	"internal/base/vec":         {},
	"internal/format/schemacodec": {
		ours: []string{"internal/base/vec"},
		clients: []string{
			"github.com/bufbuild/protocompile", "github.com/twmb/avro", "golang.org/x/text",
			"google.golang.org/genproto", "google.golang.org/protobuf",
		},
	},
	"internal/compile/expr": {
		ours: []string{
			"internal/base/aggfunc", "internal/base/vec", "internal/compile/expr/ast", "internal/format/jsonvalue",
		},
		clients: []string{xxhash, exprLang + "/file", exprLang + "/parser/operator"},
	},
	"internal/client/redisdb": {
		ours:    []string{"batch", "internal/base/quiet", "internal/base/secret"},
		clients: []string{"github.com/redis/go-redis/v9"},
		bare:    true,
	},
	"internal/client/sqldb": {
		ours:    []string{"batch", "internal/base/secret"},
		clients: []string{"github.com/jackc/pgx/v5", "modernc.org/sqlite"},
		bare:    true,
	},
	"internal/test/testenv":             {clients: []string{zk, "github.com/jackc/pgx/v5", franz}},
	"internal/test/testenv/determinism": {ours: []string{"engine", "engine/enginetest"}},
	"internal/client/zkconn":            {ours: []string{"internal/client/zkaddr"}, clients: []string{zk, hclog}},
	"internal/base/quiet":               {bare: true},
	"internal/test/lint":                {bare: true},
	"internal/test/compat":              {bare: true},
	"internal/test/processtest":         {bare: true},
	// expr-lang's parser and syntax tree would add 20 MB to the binary (docs/adr/0013).
	"internal/compile/expr/ast": {
		clients: []string{exprLang + "/file", exprLang + "/parser/lexer", exprLang + "/parser/operator", exprLang + "/parser/utils"},
		bare:    true,
	},
	"internal/base/humanize": {bare: true},
	"internal/base/platform": {clients: []string{"golang.org/x/sys"}, bare: true},
	"internal/client/storm":  {},
	"internal/base/usage":    {},
	"internal/client/zkaddr": {bare: true},

	// The machine and what drives it.
	"coordinator/runner": {ours: []string{"coordinator", "txstate"}, clients: []string{hclog}},
	"coordinator/coordtest": {
		ours:    []string{"coordinator", "coordinator/runner", "txstate"},
		clients: []string{data},
	},

	// Clients.
	"emitter/emittertest": {ours: []string{"emitter"}, clients: []string{leak, rapid}},
	"emitter/kafka": {
		ours:    []string{"emitter"},
		clients: []string{hclog, "github.com/jcmturner/gokrb5/v8", franz},
	},
	"emitter/file": {
		ours:    []string{"emitter"},
		clients: []string{xxhash, hclog, lz, "github.com/pierrec/lz4/v4", "golang.org/x/sys/cpu", "golang.org/x/text"},
	},
	"emitter/gen": {ours: []string{"emitter"}},
	"connect/kafka": {
		ours: []string{
			"codec", "emitter", "emitter/kafka", "sink", "sink/deadletter", "sink/kafkasink", "txstate",
			"txstate/kafkagroup", "txstate/kafkajournal",
		},
		clients: []string{hclog, franz},
	},
	"txstate/txstatetest": {ours: []string{"txstate"}, clients: []string{rapid}},
	"txstate/zkstore":     {ours: []string{"txstate"}, clients: []string{zk, hclog, "golang.org/x/sys"}},
	"emitter/file/container": {
		ours:    []string{"codec", "emitter/file", "internal/format/schemacodec"},
		clients: []string{lz, "github.com/parquet-go/parquet-go", "github.com/twmb/avro"},
	},
	"connect/schema": {
		ours:    []string{"codec", "internal/format/schemacodec"},
		clients: []string{"github.com/twmb/avro", franz, "google.golang.org/protobuf"},
	},
	"connect/schema/schematest": {},
	"connect/blob/s3test":       {},
	"connect/zookeeper": {
		ours:    []string{"emitter", "engine", "internal/client/zkaddr", "internal/client/zkconn", "txstate", "txstate/zkstore"},
		clients: []string{hclog},
	},
	"migrate/storm":      {ours: []string{"internal/client/storm", "internal/client/zkconn"}, clients: []string{zk}},
	"txstate/pgjournal":  {ours: []string{"emitter", "internal/client/sqldb", "txstate"}},
	"txstate/kafkagroup": {ours: []string{"txstate"}, clients: []string{hclog, franz}},
	"state/sqlstate":     {ours: []string{"emitter", "sink", "sink/sqlsink", "state"}},
	"state/redisstate":   {ours: []string{"codec", "emitter", "internal/client/redisdb", "sink", "state"}},
	"sink/deadletter":    {ours: []string{"sink"}},
	"sink/sinktest":      {ours: []string{"sink", "state"}},
	"sink/kafkasink":     {ours: []string{"sink"}, clients: []string{hclog, franz}},
	"txstate/kafkajournal": {
		ours:    []string{"emitter", "emitter/kafka", "internal/client/fabric", "txstate"},
		clients: []string{hclog, franz},
	},
	"internal/runtime/cluster": {
		ours: []string{
			"coordinator", "internal/client/fabric", "internal/runtime/cluster/protocol", "internal/runtime/cluster/share", "internal/runtime/exec",
			"internal/plan", "pebblestate", "txstate",
		},
		clients: []string{"github.com/cenkalti/backoff/v5", hclog, xxhash},
	},
	"internal/runtime/cluster/protocol": {},
	"internal/runtime/cluster/share": {
		ours: []string{"internal/client/fabric", "internal/runtime/cluster/protocol", "pebblestate", "state", "txstate"},
	},
	"internal/client/fabric": {ours: []string{"txstate"}, clients: []string{hclog}},
	"internal/client/fabric/fabrictest": {
		ours: []string{"internal/client/fabric", "txstate", "txstate/txstatetest"},
	},
	"sink/sqlsink": {
		ours:    []string{"codec", "emitter", "internal/client/sqldb", "sink", "sink/deadletter", "state"},
		clients: []string{hclog},
	},
	"sink/httpsink": {ours: []string{"codec", "emitter", "sink"}, clients: []string{hclog}},
	"sink/filesink": {
		ours:    []string{"bucket", "codec", "emitter", "sink", "sink/deadletter"},
		clients: []string{hclog, lz, "github.com/parquet-go/parquet-go", xsync},
	},
	"pebblestate": {
		ours:    []string{"agg", "internal/op/longlist", "internal/base/malloc", "state", "txstate"},
		clients: []string{xxhash, pebble, hclog, lz},
	},
	"connector": {ours: []string{"emitter", "sink", "sink/deadletter", "state"}},
	"connect/blob/azure": {
		ours: []string{"bucket", "connect/blob/internal/store"},
		clients: []string{
			"github.com/Azure/azure-sdk-for-go/sdk/azcore", "github.com/Azure/azure-sdk-for-go/sdk/azidentity",
			"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob",
		},
	},
	"connect/blob/files": {ours: []string{"bucket", "connect/blob/internal/store"}},
	"connect/blob/s3": {
		ours:    []string{"bucket", "connect/blob/internal/store"},
		clients: []string{"github.com/aws/aws-sdk-go-v2"},
	},
	"connect/blob/internal/store": {ours: []string{"bucket"}},

	// The engine.
	"internal/format/debezium": {ours: []string{"internal/format/jsonvalue", "internal/base/vec"}},
	"internal/format/debezium/debeziumavro": {
		ours:    []string{"connect/schema", "internal/format/schemacodec", "internal/format/debezium", "internal/base/vec"},
		clients: []string{"github.com/twmb/avro"},
	},
	"connect/debezium": {
		ours: []string{
			"codec", "connect/schema", "internal/format/debezium", "internal/format/debezium/debeziumavro",
			"internal/base/vec",
		},
	},
	"internal/compile/dataflow": {
		ours: []string{
			"internal/base/aggfunc", "internal/base/vec", "internal/compile/expr", "internal/format/debezium",
			"internal/op/aggregate", "internal/op/asof", "internal/op/cdc", "internal/op/join", "internal/op/opstate",
			"internal/op/over", "internal/op/ttl", "internal/op/upsert", "internal/plan", "state", "window",
		},
	},
	"internal/op/vecop": {
		ours: []string{
			"agg", "internal/base/aggfunc", "internal/base/vec", "internal/compile/dataflow", "internal/compile/expr",
			"internal/format/debezium", "internal/format/jsonvalue", "internal/op/accum", "internal/op/aggregate",
			"internal/op/asof", "internal/op/cdc", "internal/op/dedup", "internal/op/join", "internal/op/keyedwindow",
			"internal/op/over", "internal/op/topn", "internal/op/ttl", "internal/op/updating", "internal/op/upsert",
			"internal/plan", "sink", "state", "txstate", "window",
		},
		clients: []string{xxhash},
	},
	"internal/op/schemadecode": {
		ours: []string{
			"connect/schema", "internal/format/schemacodec", "internal/compile/dataflow", "internal/base/vec", "internal/op/vecop",
		},
	},
	"internal/runtime/exchange": {ours: []string{"internal/plan", "sink"}},
	"internal/runtime/run": {
		ours: []string{
			"bucket", "coordinator", "coordinator/runner", "internal/runtime/cluster", "internal/runtime/exec", "internal/runtime/notice",
			"internal/plan", "pebblestate", "savepoint", "sink", "state", "txstate",
		},
		clients: []string{"github.com/cenkalti/backoff/v5", xxhash, hclog, "github.com/prometheus/client_golang"},
	},
	"internal/operate/datadir/edit": {
		ours: []string{"agg", "internal/runtime/exec", "internal/plan", "pebblestate", "state", "txstate"},
	},
	"internal/operate/datadir": {
		ours: []string{
			"agg", "emitter", "engine", "internal/operate/datadir/edit", "internal/plan/plandiff", "internal/runtime/cluster",
			"internal/client/fabric", "internal/runtime/cluster/share", "internal/runtime/exec", "internal/base/humanize", "internal/plan",
			"internal/runtime/query", "internal/operate/rerun", "internal/base/scratch", "internal/client/storm", "internal/base/usage", "pebblestate",
			"replay", "savepoint", "server", "state", "txstate",
		},
		clients: []string{hclog},
	},
	"internal/operate/command": {
		ours: []string{
			"console", "emitter", "engine", "internal/operate/datadir", "internal/operate/backend", "internal/plan/plandiff", "internal/runtime/exec",
			"internal/base/humanize", "internal/plan", "internal/runtime/query", "internal/client/storm", "internal/base/usage",
			"internal/client/zkaddr", "replay", "savepoint", "server", "sink", "sink/deadletter", "state", "txstate",
		},
		clients: []string{
			hclog, "github.com/mattn/go-isatty", "github.com/prometheus/client_golang", "github.com/spf13/cobra", "github.com/spf13/pflag",
			"github.com/vbauerster/mpb/v8",
		},
	},
	"cli": {ours: []string{"engine", "internal/operate/command", "internal/base/quiet"}},
	"internal/plan": {
		ours: []string{
			"emitter", "internal/base/aggfunc", "internal/base/humanize", "internal/client/fabric", "sink",
			"sink/deadletter", "state", "txstate",
		},
		clients: []string{hclog, xxhash},
	},
	"internal/runtime/exec": {
		ours: []string{
			"agg", "emitter", "internal/plan/plandiff", "internal/runtime/cluster/protocol", "internal/runtime/exchange", "internal/base/humanize",
			"internal/op/longlist", "internal/plan", "internal/runtime/query", "pebblestate", "sink", "sink/deadletter", "state", "txstate",
		},
		clients: []string{xxhash, hclog},
	},
	"internal/plan/plandiff":     {ours: []string{"internal/base/aggfunc", "internal/plan", "state"}},
	"internal/op/btree":          {},
	"internal/op/cdc":            {ours: []string{"internal/format/debezium", "internal/op/btree", "internal/plan", "state"}},
	"internal/test/differential": {},
	"internal/op/longlist":       {ours: []string{"agg"}},
	"internal/op/accum": {ours: []string{
		"agg", "internal/base/aggfunc", "internal/base/vec", "internal/op/btree", "internal/op/opstate",
		"internal/op/updating", "internal/plan",
	}},
	"internal/op/aggregate": {
		ours: []string{
			"internal/base/aggfunc", "internal/op/accum", "internal/op/keyedwindow", "internal/op/opstate",
			"internal/op/updating", "internal/plan", "state", "window",
		},
	},
	"internal/op/asof":  {ours: []string{"internal/op/opstate", "internal/op/updating", "internal/plan", "state", "txstate"}},
	"internal/op/dedup": {ours: []string{"internal/op/opstate", "internal/plan", "state"}},
	"internal/op/join": {
		ours: []string{
			"internal/op/btree", "internal/op/opstate", "internal/op/updating", "internal/plan", "state", "txstate",
			"window",
		},
		clients: []string{xxhash},
	},
	"internal/op/keyedwindow": {ours: []string{"agg", "internal/op/longlist", "internal/op/opstate", "internal/plan", "state"}},
	"internal/op/opstate":     {ours: []string{"internal/op/btree", "internal/op/longlist", "internal/plan", "state", "txstate"}},
	"internal/op/optest":      {ours: []string{"internal/plan", "txstate"}},
	"internal/op/over": {
		ours: []string{
			"agg", "internal/base/aggfunc", "internal/op/accum", "internal/op/btree", "internal/op/opstate",
			"internal/op/updating", "internal/plan", "state",
		},
	},
	"internal/op/topn":       {ours: []string{"internal/op/opstate", "internal/op/updating", "internal/plan", "state"}},
	"internal/op/ttl":        {ours: []string{"internal/op/opstate", "internal/plan", "state", "txstate"}},
	"internal/op/updating":   {ours: []string{"internal/op/btree", "internal/op/opstate", "internal/plan", "state"}},
	"internal/op/upsert":     {ours: []string{"internal/op/opstate", "internal/op/updating", "internal/plan", "state"}},
	"internal/base/aggfunc":  {ours: []string{"internal/base/vec", "state"}},
	"internal/test/model":    {clients: []string{xxhash}},
	"internal/runtime/query": {ours: []string{"agg", "internal/format/jsonvalue", "internal/base/vec", "pebblestate", "state"}},
	"engine": {
		ours: []string{
			"agg", "codec", "emitter", "internal/base/aggfunc", "internal/format/debezium", "internal/op/aggregate",
			"internal/op/asof", "internal/op/cdc", "internal/op/dedup", "internal/op/join", "internal/op/keyedwindow",
			"internal/op/over", "internal/op/topn", "internal/op/ttl", "internal/op/updating", "internal/op/upsert",
			"internal/operate/datadir/edit", "internal/plan", "internal/plan/plandiff", "internal/runtime/exec",
			"internal/runtime/notice", "internal/runtime/run", "pebblestate", "sink", "sink/deadletter", "state",
			"txstate", "window",
		},
		clients: []string{xxhash, hclog, "github.com/prometheus/client_golang"},
	},
	"replay/replaytest": {
		ours: []string{
			"emitter", "engine", "internal/runtime/exec", "internal/plan", "internal/operate/rerun", "pebblestate", "replay",
			"txstate",
		},
		clients: []string{xxhash, pebble + "/vfs"},
	},
	"internal/operate/rerun": {
		ours: []string{
			"emitter", "internal/runtime/cluster/protocol", "internal/runtime/exchange", "internal/runtime/exec", "internal/plan",
			"internal/runtime/query", "pebblestate", "replay", "sink", "state", "txstate",
		},
		clients: []string{xxhash, pebble},
	},
	"engine/enginetest": {
		ours: []string{
			"emitter", "engine", "internal/runtime/exec", "internal/plan", "internal/runtime/query", "internal/operate/rerun",
			"pebblestate", "sink", "txstate",
		},
	},
	"savepoint": {
		ours:    []string{"bucket", "internal/base/scratch", "pebblestate"},
		clients: []string{"github.com/cenkalti/backoff/v5", lz, xsync},
	},
	"connect/blob": {
		ours: []string{
			"bucket", "connect/blob/azure", "connect/blob/files", "connect/blob/internal/store",
			"connect/blob/s3",
		},
		clients: []string{"gocloud.dev"},
	},
	"connect/blob/gcs": {ours: []string{"bucket", "connect/blob"}, clients: []string{"gocloud.dev"}},
	"replay": {
		ours: []string{
			"agg", "emitter", "engine", "internal/plan/plandiff", "internal/runtime/exec", "internal/plan", "internal/runtime/query",
			"internal/base/scratch", "pebblestate", "state", "txstate",
		},
		clients: []string{xxhash, hclog},
	},
	"spec": {
		ours: []string{
			"bucket", "connect/kafka", "connect/schema", "connect/zookeeper", "connector", "emitter", "emitter/file",
			"emitter/file/container", "emitter/gen", "emitter/kafka", "engine", "internal/base/aggfunc",
			"internal/base/vec", "internal/compile/dataflow", "internal/compile/expr", "internal/format/debezium",
			"internal/format/debezium/debeziumavro", "internal/format/schemacodec", "internal/op/aggregate",
			"internal/op/join", "internal/op/schemadecode", "internal/op/vecop", "internal/plan", "sink",
			"sink/deadletter", "sink/filesink", "sink/httpsink", "sink/kafkasink", "sink/sqlsink", "state",
			"state/redisstate", "state/sqlstate", "txstate", "txstate/kafkajournal", "txstate/pgjournal", "window",
		},
		clients: []string{xxhash, yaml, "golang.org/x/text"},
	},
	"spec/spectest": {
		ours: []string{
			"emitter", "internal/runtime/exec", "internal/plan", "internal/runtime/query", "internal/operate/rerun", "internal/base/vec",
			"pebblestate", "sink", "sink/deadletter", "spec", "state", "txstate",
		},
	},
	"server": {
		ours:    []string{"state", "txstate"},
		clients: []string{hclog, "github.com/prometheus/client_golang"},
	},
	"console": {bare: true},
	"internal/operate/backend": {
		ours: []string{
			"console", "emitter", "engine", "internal/operate/datadir", "internal/runtime/exec", "internal/plan", "internal/runtime/query",
			"internal/runtime/run", "internal/base/usage", "pebblestate", "replay", "savepoint", "server", "sink/deadletter",
			"state", "txstate",
		},
		clients: []string{hclog},
	},
	"admin": {
		ours: []string{
			"engine", "internal/operate/datadir", "internal/operate/backend", "internal/plan/plandiff", "internal/base/usage", "replay", "savepoint",
			"server",
		},
		clients: []string{hclog, "github.com/prometheus/client_golang"},
	},
	"daemon": {any: true},
	"cmd/tridentd": {
		ours: []string{"connect/blob/azure", "connect/blob/files", "connect/blob/s3", "daemon"},
	},
	"scripts/*":  {any: true},
	"examples/*": {any: true},
	"bench/*":    {any: true},
	"bench":      {any: true},
}

func lookup(name string) (rule, bool) {
	if r, ok := table[name]; ok {
		return r, true
	}
	for dir := name; ; {
		i := strings.LastIndexByte(dir, '/')
		if i < 0 {
			return rule{}, false
		}
		dir = dir[:i]
		if r, ok := table[dir+"/*"]; ok {
			return r, true
		}
	}
}

// forbidden tells what is wrong with an import, or nothing.
func forbidden(r rule, name, path string) string {
	if path == "unsafe" && name != "internal/base/mem" {
		return name + " may not import unsafe: that is for internal/base/mem alone"
	}
	if r.any {
		return ""
	}
	if of, ok := strings.CutPrefix(path, module+"/"); ok {
		if slices.Contains(r.ours, of) || !r.bare && slices.Contains(helpers, of) {
			return ""
		}
		return name + " may not import " + of
	}
	first, _, _ := strings.Cut(path, "/")
	if !strings.Contains(first, ".") { // the standard library
		if name == "coordinator" && slices.Contains(impure, path) {
			return name + " does no I/O, starts nothing and logs nothing: it may not import " + path
		}
		return ""
	}
	for _, c := range r.clients {
		if path == c || strings.HasPrefix(path, c+"/") {
			return ""
		}
	}
	return name + " may not import " + path
}

// impure are the packages of the standard library that a pure state machine has no use for.
var impure = []string{
	"context", "crypto/rand", "io", "io/fs", "io/ioutil", "log", "log/slog", "math/rand", "math/rand/v2", "net", "net/http",
	"os", "os/exec", "sync", "sync/atomic", "syscall", "testing",
}

func TestImports(t *testing.T) {
	for _, p := range loadTree(t).ours {
		name := p.name()
		r, ok := lookup(name)
		if !ok {
			t.Errorf("%s has no row in the table of imports; give it one", name)
			continue
		}
		for _, path := range p.Imports {
			if msg := forbidden(r, name, path); msg != "" {
				t.Error(msg)
			}
		}
	}
}

// A row or a permission that nothing uses would hide a dependency that creeps back.
func TestTableHasNoUnusedEntry(t *testing.T) {
	imports := map[string][]string{}
	for _, p := range loadTree(t).ours {
		imports[p.name()] = p.Imports
		for dir := path.Dir(p.name()); dir != "."; dir = path.Dir(dir) {
			imports[dir+"/*"] = nil
		}
	}
	for _, name := range helpers {
		if _, exists := imports[name]; !exists {
			t.Errorf("helper %s does not exist", name)
		}
	}
	for name, r := range table {
		have, exists := imports[name]
		if !exists {
			t.Errorf("the table has a row for %s, which does not exist", name)
			continue
		}
		for _, allowed := range r.ours {
			if !slices.Contains(have, module+"/"+allowed) {
				t.Errorf("%s does not import %s; remove it from its row", name, allowed)
			}
		}
	}
}

// reachable lists the packages and modules that the table lets name depend on, directly or not.
func reachable(name string, seen map[string]bool) map[string]bool {
	r, _ := lookup(name)
	next := slices.Concat(r.ours, r.clients)
	if !r.bare {
		next = append(next, helpers...)
	}
	for _, n := range next {
		if !seen[n] {
			seen[n] = true
			if _, ours := lookup(n); ours {
				reachable(n, seen)
			}
		}
	}
	return seen
}

func TestGraphAndOperatorsAreIndependentOfYAML(t *testing.T) {
	for _, name := range []string{"internal/compile/dataflow", "internal/op/vecop"} {
		deps := reachable(name, map[string]bool{})
		if !deps["internal/plan"] {
			t.Errorf("%s does not reach internal/plan: %v", name, deps)
		}
		for _, banned := range []string{yaml, "spec", "engine"} {
			if deps[banned] {
				t.Errorf("the table lets %s depend on %s", name, banned)
			}
		}
	}
}

func TestForbiddenImports(t *testing.T) {
	for _, c := range []struct {
		name, path string
		bad        bool
	}{
		{"coordinator", module + "/batch", false},
		{"coordinator", module + "/txstate", true},
		{"coordinator", module + "/internal/value", true},
		{"coordinator", "time", false},
		{"coordinator", "os", true},
		{"coordinator", hclog, true},
		{"txstate", module + "/batch", false},
		{"txstate", module + "/internal/enc", false},
		{"txstate", pebble, true},
		{"internal/runtime/exec", module + "/pebblestate", false},
		{"internal/runtime/exec", module + "/engine", true},
		{"internal/runtime/exec", pebble, true},
		{"emitter/kafka", franz + "/pkg/kgo", false},
		{"emitter/file", franz + "/pkg/kgo", true},
		{"emitter/kafka", "github.com/twmb/franz-gopher", true},
		{"internal/base/mem", "unsafe", false},
		{"agg", "unsafe", true},
		{"daemon", "unsafe", true},
		{"examples/words", module + "/internal/exec", false},
	} {
		r, ok := lookup(c.name)
		if !ok {
			t.Errorf("no rule for %s", c.name)
		}
		if msg := forbidden(r, c.name, c.path); (msg != "") != c.bad {
			t.Errorf("%s importing %s: %q", c.name, c.path, msg)
		}
	}
	if _, ok := lookup("unheard"); ok {
		t.Error("an unknown package has a rule")
	}
}

// The table itself must have an order: nothing may import, over any number of steps, what imports it.
func TestTableHasNoCycle(t *testing.T) {
	const (
		unseen = iota
		open
		done
	)
	state := map[string]int{}
	var visit func(name string, way []string)
	visit = func(name string, way []string) {
		switch state[name] {
		case open:
			t.Errorf("cycle: %s", strings.Join(append(way, name), " → "))
		case unseen:
			state[name] = open
			r := table[name]
			next := r.ours
			if !r.bare && !r.any && !slices.Contains(helpers, name) {
				next = append(slices.Clone(next), helpers...)
			}
			for _, n := range next {
				visit(n, append(slices.Clone(way), name))
			}
			state[name] = done
		}
	}
	for name, r := range table {
		visit(name, nil)
		for _, n := range r.ours {
			if _, ok := lookup(n); !ok {
				t.Errorf("%s may import %s, which has no row", name, n)
			}
		}
	}
}
