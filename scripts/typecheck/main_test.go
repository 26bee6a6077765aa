package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestErrorsAreFoundOnlyInTheirConfiguration(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":         {Data: []byte("module m\ngo 1.26\nrequire dep v0.0.0\nreplace dep => ./dep\n")},
		"m.go":           {Data: []byte("package m\nimport \"dep\"\nvar _ = dep.F\n")},
		"m_test.go":      {Data: []byte("package m\nvar _ = helper\n")},
		"tagged_test.go": {Data: []byte("//go:build tag\n\npackage m\nconst helper = 1\n")},
		"dep/go.mod":     {Data: []byte("module dep\ngo 1.26\n")},
		"dep/dep.go":     {Data: []byte("package dep\nfunc F() { lock() }\n")},
		"dep/a_linux.go": {Data: []byte("package dep\nfunc lock() {}\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	c := newChecker(dir)
	for _, tc := range []struct{ config, want string }{
		{"linux/amd64", ""},
		{"windows/amd64", "undefined: lock"},
		{"linux/amd64:tag", ""},
		{"linux/amd64:", "undefined: helper"},
	} {
		err := c.check(tc.config)
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: error %v, want %q", tc.config, err, tc.want)
		}
	}
}
