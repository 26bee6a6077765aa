package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// project is a module in which top imports middle, which imports base. Only the tests of user import helper.
var project = map[string]string{
	"go.mod":                          "module m\n",
	"docs/page.md":                    "A page.\n",
	"base/base.go":                    "package base\n",
	"base/more.go":                    "package base\n",
	"base/base_test.go":               "package base\n",
	"base/testdata/rows.csv":          "a\n",
	"middle/middle.go":                "package middle\nimport (_ `embed`; _ `m/base`)\n//go:embed web\nvar s string\n",
	"middle/web/index.html":           "<p>\n",
	"top/top.go":                      "package top\nimport _ `m/middle`\n",
	"top/top_test.go":                 "package top_test\n",
	"helper/helper.go":                "package helper\n",
	"user/user_test.go":               "//go:build server\n\npackage user_test\nimport _ `m/helper`\n",
	"manual/manual_test.go":           "package manual\nconst page = \"../docs/page.md\"\n",
	"source/source_test.go":           "package source\nconst file = \"../helper/helper.go\"\n",
	"names/names_test.go":             "package names\nconst files = \"../base/*_test.go\"\n",
	"internal/test/lint/lint_test.go": "package lint\n",
}

func TestWhichTestsAChangeAffects(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range project {
		write(t, name, text)
	}
	git(t, "init")
	git(t, "add", ".")
	git(t, "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit", "-m", "Begin")

	const deleted = ""
	for _, c := range []struct{ file, text, want string }{
		{"base/base.go", project["base/base.go"], ""},
		{"base/base.go", "package base // changed\n", "base lint names source top"},
		{"base/more.go", deleted, "base lint names source top"},
		{"base/fast.s", "// assembly\n", "base lint manual names source top"},
		{"helper/helper.go", deleted, "lint names source user"},
		{"base/new.go", "package base\n", "base lint names source top"},
		{"base/base_test.go", "package base // changed\n", "base lint names"},
		{"base/testdata/rows.csv", "b\n", "base lint manual names source"},
		{"middle/web/index.html", "<div>\n", "lint manual names source top"},
		{"top/top.go", "package top\n", "lint names source top"},
		{"helper/helper.go", "package helper // changed\n", "lint names source user"},
		{"docs/page.md", "Another page.\n", "lint manual names source"},
		{"go.mod", "module m // changed\n", "base lint manual names source top user"},
	} {
		if c.text == deleted {
			git(t, "rm", c.file)
		} else {
			write(t, c.file, c.text)
		}
		paths, err := affectedSince("HEAD", "server")
		if err != nil {
			t.Fatal(err)
		}
		got := strings.NewReplacer("m/internal/test/", "", "m/", "").Replace(strings.Join(paths, " "))
		if got != c.want {
			t.Errorf("%s with the text %q affects %q, want %q", c.file, c.text, got, c.want)
		}
		git(t, "reset", "--hard")
		git(t, "clean", "--force")
	}

	if _, err := affectedSince("missing", ""); err == nil || !strings.Contains(err.Error(), "missing") {
		t.Errorf("a commit that does not exist gives the error %v", err)
	}
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func git(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("git", args...).CombinedOutput(); err != nil {
		t.Fatalf("git %v: %v\n%s", args, err, out)
	}
}
