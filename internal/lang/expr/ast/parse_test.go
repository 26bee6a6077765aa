package ast

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/expr-lang/expr/builtin"
	"github.com/expr-lang/expr/conf"
	"github.com/expr-lang/expr/file"
	theirs "github.com/expr-lang/expr/parser"
)

// children are the fields that both trees have, by the name of the node's type.
var children = map[string][]string{
	"BoolNode": {"Value"}, "IntegerNode": {"Value"}, "FloatNode": {"Value"}, "StringNode": {"Value"},
	"BytesNode": {"Value"}, "IdentifierNode": {"Value"}, "UnaryNode": {"Operator", "Node"},
	"BinaryNode": {"Operator", "Left", "Right"}, "ConditionalNode": {"Cond", "Exp1", "Exp2"},
	"MemberNode": {"Node", "Property"}, "ChainNode": {"Node"}, "CallNode": {"Callee", "Arguments"}, "ArrayNode": {"Nodes"},
}

// dump writes a tree of either parser with its locations. A node that occurs again is written as a reference.
func dump(b *strings.Builder, v reflect.Value, seen map[any]int) {
	n, ok := reflect.TypeAssert[interface{ Location() file.Location }](v)
	switch {
	case ok && seen[n] > 0:
		fmt.Fprintf(b, "#%d ", seen[n])
	case ok:
		seen[n] = len(seen) + 1
		node := reflect.ValueOf(n).Elem()
		fmt.Fprintf(b, "%s%v(", node.Type().Name(), n.Location())
		for _, name := range children[node.Type().Name()] {
			dump(b, node.FieldByName(name), seen)
		}
		b.WriteString(") ")
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			dump(b, v.Index(i), seen)
		}
	default:
		fmt.Fprintf(b, "%#v ", v.Interface())
	}
}

func outcome(n any, err error) string {
	if e, ok := errors.AsType[*file.Error](err); ok {
		return fmt.Sprintf("error at %v: %s", e.Location, e.Message)
	}
	var b strings.Builder
	dump(&b, reflect.ValueOf(n), map[any]int{})
	return b.String()
}

// compare parses src with both parsers and reports whether it is valid.
func compare(t *testing.T, src string) bool {
	t.Helper()
	cfg := &conf.Config{DisableIfOperator: true, MaxNodes: maxNodes, Functions: conf.FunctionsTable{}}
	for _, f := range builtin.Builtins {
		cfg.Functions[f.Name] = f // so that its calls parse as ordinary calls
	}
	tree, err := theirs.ParseWithConfig(src, cfg)
	if got, want := outcome(Parse(src)), outcome(tree.Node, err); got != want {
		t.Fatalf("%s\n got %s\nwant %s", src, got, want)
	}
	return err == nil
}

var (
	operands = strings.Fields(`a é $env if count true false nil 1 010 1_000 0x1F 0b1 0o7 1.5 1e3 "s" "in" b"x" ` + "`r`")
	infixes  = strings.Split("+,-,*,/,%,**,^,..,==,!=,<,<=,>,>=,&&,||,and,or,??,in,not in,matches,not contains", ",")
	forms    = strings.Split("@ ~ @|@ ~ @|@ ~ @ ~ @|- @|not @|! @|( @ )|@ ? @ : @|@ ?: @|@ . b|@ ?. b|@ . in|@ . m ( @ )|@ [ @ ]|"+
		"@ ?. [ @ ]|@ [ @ : ]|@ [ : @ ]|f ( )|len ( @ , @ , )|@ ¦ f ( @ )|:: f ( @ )|[ ]|[ @ , @ ]|{ k : @ , ( @ ) : @ }|"+
		"let v = @ ; @|@ ; @", "|")
	strays = strings.Fields(`( ) [ ] { } , : ; ? . ?. # = | not let a 1 99999999999999999999 1e999 0xFFFFFFFFFFFFFFFFF`)
)

func pick(r *rand.Rand, from []string) string { return from[r.IntN(len(from))] }

// generate returns the tokens of a random expression. It adds no parentheses, so precedence decides the tree.
func generate(r *rand.Rand, depth int) (tokens []string) {
	if depth == 0 || r.IntN(4) == 0 {
		return []string{pick(r, operands)}
	}
	for token := range strings.FieldsSeq(pick(r, forms)) {
		switch token {
		case "@":
			tokens = append(tokens, generate(r, depth-1)...)
		case "~":
			tokens = append(tokens, pick(r, infixes))
		case "¦":
			tokens = append(tokens, "|")
		default:
			tokens = append(tokens, token)
		}
	}
	return tokens
}

// TestParseMatchesExprLang compares trees, locations and errors on random expressions, half of them with one wrong token.
func TestParseMatchesExprLang(t *testing.T) {
	const cases = 20_000
	r, valid := rand.New(rand.NewPCG(1, 2)), 0
	for i := range cases {
		tokens := generate(r, 3)
		switch at := r.IntN(len(tokens)); i % 6 {
		case 0:
			tokens[at] = pick(r, strays)
		case 1:
			tokens[at] = ""
		case 2:
			tokens = tokens[:at+1]
		}
		if compare(t, strings.Join(tokens, " ")) {
			valid++
		}
	}
	if valid < cases/4 || valid > cases*3/4 {
		t.Errorf("%d of %d expressions are valid: the generator is lopsided", valid, cases)
	}
}

func TestParseReportsLexicalErrorsAndLimits(t *testing.T) {
	for _, src := range []string{`"open`, `a + "\q"`, `1 @ 2`, `0x`, `1.2.3`, strings.Repeat("1+", maxNodes/2) + "1"} {
		if compare(t, src) {
			t.Errorf("%.20s is accepted", src)
		}
	}
	if !compare(t, strings.Repeat("1+", maxNodes/2-1)+"1") {
		t.Error("the largest tree is rejected")
	}
}
