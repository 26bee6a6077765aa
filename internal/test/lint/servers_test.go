package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

var (
	usesServer = regexp.MustCompile(`testenv\.(Own)?(Kafka|ZooKeeper|Postgres|PostgresWithoutSlots|Redis|Iceberg)\(|icebergtest\.`)
	buildTag   = regexp.MustCompile(`(?m)^//go:build .*\b(realkafka|realzk|realsql|realredis|realiceberg|crash)\b`)
)

// A plain `go test ./...` has no servers.
func TestServersNeedABuildTag(t *testing.T) {
	tagged := 0
	for _, p := range loadTree(t).ours {
		files, err := filepath.Glob(filepath.Join(p.Dir, "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			switch {
			case err != nil:
				t.Fatal(err)
			case !usesServer.Match(text):
			case buildTag.Match(text):
				tagged++
			default:
				t.Errorf("%s uses a server, so it needs the build tag of its part of scripts/test", file)
			}
		}
	}
	if tagged == 0 {
		t.Error("no test uses a server")
	}
}
