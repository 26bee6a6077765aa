package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestTheGuidesQuoteThisExample(t *testing.T) {
	unindent := strings.NewReplacer("\t", "").Replace
	source := unindent(read(t, "payments.go") + read(t, "v2.go") + read(t, "payments_test.go"))
	sections := map[string]string{"go.md": "A service with deadlines", "from-storm.md": "Queries and updaters"}
	for page, heading := range sections {
		_, section, _ := strings.Cut(read(t, "../../docs/guide/"+page), "\n## "+heading)
		section, _, _ = strings.Cut(section, "\n## ")
		blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(section, -1)
		if len(blocks) == 0 {
			t.Errorf("%s has no code under %q", page, heading)
		}
		for _, block := range blocks {
			if !strings.Contains(source, unindent(block[1])) {
				t.Errorf("%s has code that the example lacks:\n%s", page, block[1])
			}
		}
	}
}

func TestTheREADMEShowsTheBooks(t *testing.T) {
	c := testConfig(t)
	data := t.TempDir()
	command(t, Payments(c), data, "run --until caught-up --listen off")
	command(t, Payments(c), data, "replay --verify")
	var out strings.Builder
	must(t, printBooks(&out, c.Books.(Books)))
	if !strings.Contains(read(t, "README.md"), "```text\n"+out.String()+"```") {
		t.Errorf("the README does not show these entries:\n%s", &out)
	}
}
