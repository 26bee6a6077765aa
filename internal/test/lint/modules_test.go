package lint

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// library lists the modules of a library, including those that it brings along. An entry also covers the paths below
// it, and leaves out "github.com/".
type library []string

// anywhere are the small modules that every package may link.
var anywhere = library{
	"cenkalti/backoff", "cespare/xxhash", "hashicorp/go-hclog", "fatih/color", "mattn/go-colorable", "mattn/go-isatty",
	"golang.org/x/sync", "golang.org/x/sys", "golang.org/x/text",
}

var (
	libProtobuf = library{"google.golang.org/protobuf"}
	libMetrics  = library{"prometheus", "beorn7/perks", "munnerz/goautoneg", "google.golang.org/protobuf"}
	libPebble   = slices.Concat(libMetrics, library{
		"cockroachdb", "DataDog/zstd", "RaduBerinde", "getsentry/sentry-go", "gogo/protobuf", "golang.org/x/exp",
		"golang/snappy", "klauspost/compress", "kr/pretty", "kr/text", "minio/minlz", "pkg/errors", "rogpeppe/go-internal",
	})
	libTextWidth = library{"mattn/go-runewidth", "clipperhouse/uax29"}
	libCommands  = slices.Concat(libTextWidth, library{
		"spf13", "inconshreveable/mousetrap", "vbauerster", "VividCortex/ewma", "acarl005/stripansi",
	})

	libKafka     = library{"twmb/franz-go", "klauspost/compress", "pierrec/lz4"}
	libKerberos  = library{"jcmturner", "hashicorp/go-uuid", "golang.org/x/crypto", "golang.org/x/net"}
	libOAuth     = library{"golang.org/x/oauth2"}
	libZooKeeper = library{"go-zookeeper/zk"}
	libPostgres  = library{"jackc"}
	libRedis     = library{"redis/go-redis", "go.uber.org/atomic"}
	libSQLite    = library{"modernc.org", "dustin/go-humanize", "google/uuid", "ncruces/go-strftime", "remyoudompheng/bigfft"}

	libFiles   = library{"fsnotify/fsnotify", "klauspost/compress", "pierrec/lz4"}
	libXZ      = library{"mikelolasagasti/xz"}
	libSchemas = library{
		"bufbuild/protocompile", "google.golang.org/genproto", "google.golang.org/protobuf", "twmb/avro", "twmb/franz-go/pkg/sr",
	}
	libParquet = library{
		"parquet-go", "andybalholm/brotli", "google.golang.org/protobuf", "google/uuid", "klauspost/compress", "pierrec/lz4",
		"twpayne/go-geom",
	}

	libAWS   = library{"aws"}
	libAzure = library{
		"Azure", "AzureAD", "golang-jwt/jwt", "golang.org/x/crypto", "golang.org/x/net", "google/uuid", "kylelemons/godebug",
		"pkg/browser",
	}
	libGoCloud = library{
		"gocloud.dev", "cloud.google.com/go/auth", "cloud.google.com/go/compute", "go-logr", "go.opentelemetry.io",
		"golang.org/x/oauth2", "golang.org/x/xerrors", "google.golang.org", "google/s2a-go", "google/wire", "googleapis",
	}
	libGCS = library{
		"cloud.google.com", "GoogleCloudPlatform", "cel.dev/expr", "cncf/xds", "envoyproxy", "felixge/httpsnoop", "go-jose",
		"golang.org/x/time", "spiffe/go-spiffe",
	}

	libIceberg = library{
		"apache", "antlr4-go/antlr", "bits-and-blooms/bitset", "cloud.google.com/go", "cockroachdb/apd", "creasty/defaults",
		"geoarrow", "go-logr", "go.opentelemetry.io", "go.yaml.in/yaml", "goccy", "golang.org/x/exp", "golang.org/x/net",
		"google.golang.org", "google/flatbuffers", "gopkg.in/yaml.v3", "hashicorp/golang-lru", "klauspost/cpuid",
		"RoaringBitmap/roaring", "stretchr", "substrait-io", "twmb/avro", "twmb/murmur3", "zeebo/xxh3",
	}

	// libSQLTypes is our own package of SQL's types and functions, which takes as long to compile as a library.
	libSQLTypes  = library{sqlFunctions}
	libSQLParser = library{"sqlc-dev/oliphant"}
	libYAML      = library{"goccy/go-yaml", "expr-lang/expr"}

	// A pipeline file can name any connector and format.
	libPipelineFiles = slices.Concat(libSQLTypes, libSQLParser, libYAML, libKafka, libKerberos, libOAuth, libZooKeeper,
		libPostgres,
		libRedis, libSQLite, libFiles, libXZ, libSchemas, libParquet)

	libTestKits = library{"cockroachdb/datadriven", "pmezard/go-difflib", "go.uber.org/goleak", "pgregory.net/rapid"}
)

const sqlFunctions = "internal/compile/sqlfunc"

// mayLink lists what each public package may bring into a program. A package without an entry may link only anywhere.
var mayLink = map[string][]library{
	"adhoc":                    {libPebble, libPostgres, libSQLTypes, libSQLParser},
	"admin":                    {libPebble},
	"cli":                      {libPebble, libCommands},
	"cmd/tridentd":             {libPebble, libCommands, libPipelineFiles, libAWS, libAzure, libIceberg},
	"connect/blob":             {libAWS, libAzure, libGoCloud},
	"connect/blob/azure":       {libAzure},
	"connect/blob/gcs":         {libAWS, libAzure, libGoCloud, libGCS},
	"connect/blob/s3":          {libAWS},
	"connect/debezium":         {libSchemas},
	"connect/kafka":            {libKafka, libKerberos, libOAuth},
	"connect/postgres":         {libPostgres, libSQLTypes}, // it parses the text of PostgreSQL's values
	"connect/schema":           {libSchemas},
	"connect/zookeeper":        {libZooKeeper},
	"coordinator/coordtest":    {libTestKits},
	"daemon":                   {libPebble, libCommands, libPipelineFiles},
	"emitter/emittertest":      {libTestKits},
	"emitter/file":             {libFiles},
	"emitter/file/container":   {libFiles, libXZ, libSchemas, libParquet},
	"emitter/httpsource":       {libFiles},
	"emitter/icebergsource":    {libIceberg, libParquet, libAWS, libOAuth, libPostgres, libSQLite},
	"emitter/kafka":            {libKafka, libKerberos, libOAuth},
	"engine":                   {libPebble},
	"engine/enginetest":        {libPebble},
	"pebblestate":              {libPebble},
	"replay":                   {libPebble},
	"replay/replaytest":        {libPebble},
	"savepoint":                {libPebble},
	"server":                   {libMetrics},
	"sink/filesink":            {libParquet},
	"sink/icebergsink":         {libIceberg, libParquet, libAWS, libOAuth, libPostgres, libSQLite},
	"sink/kafkasink":           {libKafka},
	"sink/sqlsink":             {libPostgres, libSQLite},
	"sink/storesink":           {libProtobuf}, // for the shapes of messages
	"sink/storesink/storetest": {libProtobuf},
	"spec":                     {libPipelineFiles},
	"spec/spectest":            {libPebble, libPipelineFiles, libTextWidth},
	"state/redisstate":         {libRedis},
	"state/sqlstate":           {libPostgres, libSQLite},
	"txstate/kafkagroup":       {libKafka},
	"txstate/kafkajournal":     {libKafka, libKerberos, libOAuth},
	"txstate/pgjournal":        {libPostgres},
	"txstate/txstatetest":      {libTestKits},
	"txstate/zkstore":          {libZooKeeper},
}

// linkedModules returns the modules that a package links, each with a package that imports it.
func (t *tree) linkedModules(root *listed) map[string]string {
	importers := map[string]string{}
	seen := map[*listed]bool{}
	for queue := []*listed{root}; len(queue) > 0; queue = queue[1:] {
		for _, path := range queue[0].Imports {
			p := t.all[path]
			if p == nil || p.Module == nil || seen[p] { // "C" and the standard library are in no module
				continue
			}
			seen[p] = true
			queue = append(queue, p)
			name := strings.TrimPrefix(p.Module.Path, "github.com/")
			if p.name() == sqlFunctions {
				name = sqlFunctions
			} else if p.Module.Path == module {
				continue
			}
			if importers[name] == "" {
				importers[name] = queue[0].name()
			}
		}
	}
	return importers
}

func TestModulesOfPublicPackages(t *testing.T) {
	tr := loadTree(t)
	for _, p := range tr.ours {
		if within(p.name(), tools...) || strings.Contains(p.ImportPath, "/internal/") {
			continue
		}
		allowed := append(slices.Concat(mayLink[p.name()]...), anywhere...)
		importers := tr.linkedModules(p)
		linked := slices.Sorted(maps.Keys(importers))
		for _, name := range linked {
			if !within(name, allowed...) {
				t.Errorf("%s links %s through %s: remove that import, or extend mayLink", p.name(), name, importers[name])
			}
		}
		for _, lib := range mayLink[p.name()] {
			if !slices.ContainsFunc(linked, func(name string) bool { return within(name, lib...) }) {
				t.Errorf("%s does not link %s: remove it from mayLink", p.name(), lib[0])
			}
		}
	}
	for name := range mayLink {
		if tr.all[module+"/"+name] == nil {
			t.Errorf("mayLink lists %s, which does not exist", name)
		}
	}
}
