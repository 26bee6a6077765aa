package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// servesAllLanguages lists the directories whose messages reach users of SQL, YAML and Go.
var servesAllLanguages = []string{
	"connect", "emitter", "pebblestate", "savepoint", "sink", "txstate", "internal/base", "internal/client",
	"internal/format", "internal/op", "internal/plan", "internal/runtime", "internal/lang/decl",
	"internal/operate/backend", "internal/operate/datadir", "internal/change", "internal/cluster", "internal/upgrade",
}

var (
	settingAsText = regexp.MustCompile(`\b(set|add|use|remove|as in|for example) [a-z_]+: [^ ]|\([a-z_]+: [a-z_]+\)|in Go\)`)
	commandAsText = regexp.MustCompile(`tridentd [a-z ]+ FILE|tridentd migrate`)
	subjectAsText = regexp.MustCompile(`\b(state|exchange) %s`)
)

// spelledByHand finds the messages that have a setting, a state or a command as text, which suits only some users.
func spelledByHand(t *testing.T, name string, source []byte) (found []finding) {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	check := func(n ast.Node, pattern *regexp.Regexp, advice string) {
		if text, ok := n.(*ast.BasicLit); ok && pattern.MatchString(text.Value) {
			found = append(found, finding{fset.Position(n.Pos()), advice})
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.KeyValueExpr:
			return !slices.Contains([]string{"YAML", "Doc", "Example"}, lastName(n.Key))
		case *ast.CallExpr:
			if lastName(n.Fun) == "Errorf" && len(n.Args) > 0 {
				check(n.Args[0], subjectAsText, "name the subject with phrase.State or phrase.Exchange")
			}
		}
		check(n, settingAsText, "spell the setting with phrase.Option or phrase.Global")
		check(n, commandAsText, "name the command with package cmdline")
		return true
	})
	return found
}

func isProductCode(name string) bool {
	return strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") &&
		!strings.Contains(name, "test/") && !strings.Contains(name, "testdata/")
}

func TestSharedMessagesCarryPhrases(t *testing.T) {
	texts(t, func(name string, content []byte) {
		if isProductCode(name) && within(name, servesAllLanguages...) {
			for _, f := range spelledByHand(t, name, content) {
				t.Error(f)
			}
		}
	})
}

func TestWhichMessagesAreSpelledByHand(t *testing.T) {
	for expression, want := range map[string]int{
		`"set rotate: true"`:                    1,
		`"set tables (Tables in Go)"`:           1,
		`fmt.Errorf("state %s: %w", name, err)`: 1,
		`phrase.ByLanguage{YAML: "set a: b"}`:   0,
		`"raise memory_limit"`:                  0,
		`"run tridentd repair FILE"`:            1,
	} {
		if got := spelledByHand(t, "p.go", []byte("package p\nvar _ = "+expression)); len(got) != want {
			t.Errorf("%s: got %d findings, want %d", expression, len(got), want)
		}
	}
}

var (
	advisedSetting = regexp.MustCompile(`phrase\.(?:Option|Global)\("([a-z_.]*[a-z])`)
	advisedInGo    = regexp.MustCompile(`InGo\((?:fmt\.Sprintf\()?("[^"]*"|` + "`[^`]*`)")
	qualifiedName  = regexp.MustCompile(`\b([a-z]+)\.([A-Z][\w.]*)`)
	declaredName   = regexp.MustCompile(`(?m)^(?:func (?:\([^)]*\) )?|type |\t)([A-Z]\w*)`)
)

func TestAdvisedSettingsExist(t *testing.T) {
	var schema string
	declared := map[string]bool{}                                 // as in "file.Rotate"
	keys, identifiers := map[string]string{}, map[string]string{} // each with a file that advises it
	texts(t, func(name string, content []byte) {
		text := string(content)
		if name == "docs/reference/pipeline.schema.json" {
			schema = text
		}
		if !isProductCode(name) {
			return
		}
		if !within(name, "internal") {
			for _, m := range declaredName.FindAllStringSubmatch(text, -1) {
				declared[path.Base(path.Dir(name))+"."+m[1]] = true
			}
		}
		for _, m := range advisedSetting.FindAllStringSubmatch(text, -1) {
			for key := range strings.SplitSeq(m[1], ".") {
				keys[key] = name
			}
		}
		for _, advice := range advisedInGo.FindAllStringSubmatch(text, -1) {
			for _, m := range qualifiedName.FindAllStringSubmatch(advice[1], -1) {
				for member := range strings.SplitSeq(m[2], ".") {
					identifiers[m[1]+"."+member] = name
				}
			}
		}
	})
	if len(keys) < 30 || len(identifiers) < 30 {
		t.Fatalf("found only %d keys and %d identifiers", len(keys), len(identifiers))
	}
	for key, file := range keys {
		if !strings.Contains(schema, `"`+key+`": {`) {
			t.Errorf("%s advises the setting %s, which does not exist", file, key)
		}
	}
	for identifier, file := range identifiers {
		if !declared[identifier] {
			t.Errorf("%s advises %s, which does not exist", file, identifier)
		}
	}
}
