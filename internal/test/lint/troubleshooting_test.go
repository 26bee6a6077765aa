package lint

import (
	"bytes"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	codeConstant = regexp.MustCompile(`(?m)^\s*(?:const )?Code(\w+)\s+Code = "(\w+)"`)
	codeCell     = regexp.MustCompile("(?m)^\\| (`[^|]+) \\|")
)

// errorCodes returns the codes of package batch, by the name of their constant without "Code".
func errorCodes(t *testing.T) map[string]string {
	t.Helper()
	codes := map[string]string{}
	texts(t, func(name string, content []byte) {
		if path.Dir(name) != "batch" {
			return
		}
		for _, m := range codeConstant.FindAllSubmatch(content, -1) {
			codes[string(m[1])] = string(m[2])
		}
	})
	if len(codes) < 40 {
		t.Fatalf("found only %d codes in package batch", len(codes))
	}
	return codes
}

func TestTroubleshootingListsEveryCode(t *testing.T) {
	const page = "docs/troubleshooting.md"
	listed := map[string]bool{}
	texts(t, func(name string, content []byte) {
		if name != page {
			return
		}
		runCodes, _, _ := bytes.Cut(content, []byte("\n## doctor\n")) // package doctor checks the codes in that section
		for _, cell := range codeCell.FindAllSubmatch(runCodes, -1) {
			for _, code := range codeSpan.FindAllString(string(cell[1]), -1) {
				listed[strings.Trim(code, "`")] = true
			}
		}
	})
	for _, code := range errorCodes(t) {
		if !listed[code] {
			t.Errorf("%s has no row for %s", page, code)
		}
		delete(listed, code)
	}
	for code := range listed {
		t.Errorf("%s lists %s, which is not a code", page, code)
	}
}
