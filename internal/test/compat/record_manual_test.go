//go:build record

package compat

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

var (
	fencedBlock = regexp.MustCompile("(?ms)^```(go|sql|yaml|console)\n(.*?)^```\n")
	namedFile   = regexp.MustCompile("(?m)^```(sql|yaml)\n(#|--) \\S+\\.(sql|yaml)$")
	needsServer = regexp.MustCompile("DATABASE_URL|KAFKA_BROKERS")
)

func TestRecordManual(t *testing.T) {
	var earlier []txtar.File
	for _, r := range releases[:len(releases)-1] {
		earlier = append(earlier, txtar.Parse(readFile(t, r.path(manualFile))).Files...)
	}
	record(t, manualFile, txtar.Format(&txtar.Archive{Files: newCode(t, os.DirFS(rootDir), earlier)}))
}

// newCode returns the code in the manual of a source tree, except what one of the earlier files contains.
func newCode(t *testing.T, tree fs.FS, earlier []txtar.File) (files []txtar.File) {
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/guide/*.md", "docs/recipes/*.md", "docs/reference/*.md"} {
		pages, err := fs.Glob(tree, pattern)
		check(t, err)
		for _, page := range pages {
			text, err := fs.ReadFile(tree, page)
			check(t, err)
			for _, file := range codeOf(page, text) {
				contains := func(known txtar.File) bool { return bytes.Contains(known.Data, file.Data) }
				if !slices.ContainsFunc(earlier, contains) && !slices.ContainsFunc(files, contains) {
					files = append(files, file)
				}
			}
		}
	}
	return files
}

// codeOf returns the entries of manualFile for one page.
func codeOf(page string, text []byte) (files []txtar.File) {
	var steps []byte
	for i, block := range fencedBlock.FindAllSubmatch(text, -1) {
		language := string(block[1])
		file := txtar.File{Name: fmt.Sprintf("%s/%d.%s", page, i+1, language), Data: block[2]}
		if language == "go" || language != "console" && isWholePipeline(file) {
			files = append(files, file)
		}
		if language != "go" && !needsServer.Match(file.Data) {
			steps = append(steps, block[0]...)
		}
	}
	// The other pages need servers, or files that they do not show.
	standsAlone := page == "README.md" || strings.HasPrefix(page, "docs/recipes/")
	if standsAlone && namedFile.Match(steps) && bytes.Contains(steps, []byte("```console")) {
		files = slices.Insert(files, 0, txtar.File{Name: page, Data: steps})
	}
	return files
}

// isWholePipeline reports whether the release compiles a block. Most blocks show only a part of a file.
func isWholePipeline(file txtar.File) bool {
	p, err := manualPipeline(file)
	if err == nil {
		_, err = p.Plan()
	}
	return err == nil
}
