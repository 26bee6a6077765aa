package main

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/cli"
)

// TestGuide checks that this program is the first one in the Go guide, and follows the guide's steps with it.
func TestGuide(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	page := read("../../docs/guide/go.md")
	block := func(language string) string {
		_, rest, _ := strings.Cut(page, "```"+language+"\n")
		text, _, _ := strings.Cut(rest, "```")
		return text
	}
	if block("go") != read("main.go") {
		t.Error("the guide's first program differs from main.go")
	}
	t.Chdir(t.TempDir())
	t.Setenv("TRIDENTD_DATA_DIR", "")
	if err := os.WriteFile("orders.jsonl", []byte(block("json")), 0o600); err != nil {
		t.Fatal(err)
	}
	var out, log bytes.Buffer
	for _, m := range regexp.MustCompile(`(?m)^    go run \. (.*)$`).FindAllStringSubmatch(page, -1) {
		out.Reset()
		if code := cli.Execute(t.Context(), strings.Fields(m[1]), &out, &log, Orders()); code != 0 {
			t.Fatalf("%s: exit %d\n%s", m[1], code, &log)
		}
	}
	if want := block("text"); want == "" || out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
