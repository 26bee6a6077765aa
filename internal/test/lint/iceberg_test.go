package lint

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// unsafeIcebergCalls are the parts of the Iceberg library that can lose, repeat or revive rows.
var unsafeIcebergCalls = []struct {
	pattern      *regexp.Regexp
	harm, sample string
}{
	{
		regexp.MustCompile(`iceberg-go/table/compaction"|ExecuteCompactionGroup\(`),
		"rewrites one range of a large file, and removes all of it", "table.ExecuteCompactionGroup(ctx, t, g)",
	},
	{regexp.MustCompile(`\.RewriteDataFiles\(`), "drops delete files that other data files need", "t.RewriteDataFiles(ctx, groups, o)"},
	{
		regexp.MustCompile(`\.Commit\(ctx\w*\)|\.(Append|Overwrite)Table\(|\.(Append|Overwrite|Delete)\(ctx, \w+, (nil|\w*[pP]rop)`),
		"may retry, and deletes files after an error whose outcome is unknown", "tx.Commit(ctx)",
	},
	{regexp.MustCompile(`Incremental\w*Scan\(`), "skips snapshots that are not appends", "t.NewIncrementalAppendScan()"},
}

func TestUnsafeCallsOfTheIcebergLibrary(t *testing.T) {
	for _, call := range unsafeIcebergCalls {
		if !call.pattern.MatchString(call.sample) {
			t.Errorf("%s does not match %s", call.pattern, call.sample)
		}
	}
	checked := 0
	for _, p := range loadTree(t).ours {
		if !slices.ContainsFunc(p.Imports, func(name string) bool { return within(name, "github.com/apache/iceberg-go") }) {
			continue
		}
		for _, file := range p.GoFiles {
			text, err := os.ReadFile(filepath.Join(p.Dir, file))
			if err != nil {
				t.Fatal(err)
			}
			checked++
			for _, call := range unsafeIcebergCalls {
				if found := call.pattern.Find(text); found != nil {
					t.Errorf("%s has %s, which %s; use lake.Change", path.Join(p.name(), file), found, call.harm)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("no package imports the library")
	}
}
