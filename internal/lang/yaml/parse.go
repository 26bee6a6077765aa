package yaml

import (
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// treeParser reads the syntax tree of a YAML file as the settings of a grammar.
type treeParser struct {
	settingReader
	anchors   map[string]ast.Node
	expansion expansion
}

// parseSettings reads a file. It returns nil if the file has problems that leave its content unknown.
func parseSettings(r *reporter, env func(string) (string, bool), g *field) *node {
	p := &treeParser{settingReader: settingReader{reporter: r, env: env}}
	root := p.parseTree(g)
	if p.swallowed || p.stopped {
		return nil
	}
	return root
}

// parseTree parses a file. If parsing cannot continue, it reports why and returns nil.
func (p *treeParser) parseTree(g *field) *node {
	f := p.parseYAML()
	if f == nil {
		return nil
	}
	var body ast.Node
	for _, d := range f.Docs {
		switch {
		case d.Body == nil:
		case body != nil:
			p.add(posOf(d.Body), "", "a second document in the file: a file holds one pipeline")
		default:
			body = d.Body
		}
	}
	if body == nil {
		p.add(pos{}, "it begins with a line like `pipeline: words`", "the file is empty")
		return nil
	}
	p.anchors = map[string]ast.Node{}
	return p.value(g, "the file", body, posOf(body))
}

// parseYAML returns the file's syntax tree, or reports why there is none. It recovers from a panic of the library.
func (p *treeParser) parseYAML() *ast.File {
	defer func() {
		if v := recover(); v != nil {
			p.add(pos{}, "", "this is not YAML: %v", v)
		}
	}()
	tokens := lexer.Tokenize(p.text)
	if !withinLimits(p.reporter, tokens) {
		return nil
	}
	f, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		p.syntax(err)
		return nil
	}
	return f
}

func (p *treeParser) syntax(err error) {
	ye, ok := errors.AsType[yaml.Error](err)
	if !ok || ye.GetToken() == nil {
		p.add(pos{}, "", "%v", err)
		return
	}
	at := pos{ye.GetToken().Position.Line, ye.GetToken().Position.Column}
	msg, hint := ye.GetMessage(), ""
	line := p.line(at.line)
	switch {
	case strings.Contains(msg, "tag") || strings.Contains(line, ": !"):
		hint = "an expression that begins with ! must be quoted: \"!x\""
	case strings.Contains(msg, "not allowed in this context"):
		hint = "a value that begins with a quote or holds \": \" must be quoted as a whole: '\"a\" + b'"
	case strings.ContainsRune(line, '{'):
		hint = "inside { } quote an expression as a whole if it holds , # ! or a quote"
	}
	p.add(at, hint, "not valid YAML: %s", msg)
}

func posOf(n ast.Node) pos {
	switch n := n.(type) {
	case *ast.MappingNode:
		if !n.IsFlowStyle && len(n.Values) > 0 {
			return posOf(n.Values[0])
		}
	case *ast.MappingValueNode:
		return posOf(n.Key)
	case *ast.DocumentNode:
		if n.Body != nil {
			return posOf(n.Body)
		}
	}
	if t := n.GetToken(); t != nil && t.Position != nil {
		return pos{t.Position.Line, t.Position.Column}
	}
	return pos{}
}

// value reads y as a value of f. It resolves aliases, and reports the mistakes that only YAML's syntax allows.
func (p *treeParser) value(f *field, what string, y ast.Node, keyAt pos) *node {
	if !p.enter(y) {
		return nil
	}
	defer p.leave()
	if f.kind == kindValue {
		l := p.literal(y, keyAt)
		if l == nil {
			return nil
		}
		return &node{field: f, at: l.at, keyAt: keyAt, data: l}
	}
	isExpression := f.kind == kindExpr || f.kind == kindAggregate
	switch t := y.(type) {
	case *ast.AnchorNode:
		p.anchors[t.Name.GetToken().Value] = t.Value
		return p.value(f, what, t.Value, keyAt)
	case *ast.AliasNode:
		name := t.Value.GetToken().Value
		target, ok := p.anchors[name]
		if !ok {
			p.add(posOf(y), "", "anchor &%s is not defined before this alias", name)
			return nil
		}
		return p.value(f, what, target, keyAt)
	case *ast.TagNode:
		p.swallowed = true
		hint := ""
		if isExpression {
			hint = "write \"" + strings.ReplaceAll(strings.TrimSpace(p.restOfLine(posOf(y))), `"`, `\"`) + "\""
		}
		p.add(posOf(y), hint, "YAML reads %s as a tag; quote a value that begins with !", t.Start.Value)
		return nil
	case *ast.NullNode:
		switch isCollection := f.kind == kindObject || f.kind == kindMap || f.kind == kindList; {
		case isExpression:
			p.add(keyAt, "expected an expression; quote it if it begins with # or !", "%s has no value", what)
			return nil
		case !isCollection && !hidden(y):
			p.add(keyAt, "quote it if it is a string: "+strconv.Quote(t.GetToken().Value), "%s has no value", what)
			return nil
		}
	case *ast.MappingNode:
		if f.kind == kindMap && t.IsFlowStyle && p.cut(f, t) {
			return nil
		}
	}
	if text, ok := unspaced(y); ok && f.kind == kindString {
		return p.read(f, what, rawValue{at: posOf(y), text: text}, keyAt)
	}
	return p.read(f, what, p.raw(y), keyAt)
}

// reading returns the function that reads y.
func (p *treeParser) reading(y ast.Node) readFunc {
	return func(f *field, what string, keyAt pos) *node { return p.value(f, what, y, keyAt) }
}

// raw describes y, which is neither an anchor, an alias nor a tag.
func (p *treeParser) raw(y ast.Node) rawValue {
	v := rawValue{at: posOf(y), reread: p.reading(y)}
	switch t := y.(type) {
	case *ast.NullNode:
		v.shape = shapeNull
	case *ast.SequenceNode:
		v.shape, v.count = shapeList, len(t.Values)
		v.members = func(yield func(rawMember) bool) {
			for _, item := range t.Values {
				if !yield(rawMember{at: posOf(item), read: p.reading(item)}) {
					return
				}
			}
		}
	case *ast.MappingNode, *ast.MappingValueNode:
		v.shape, v.count = shapeMapping, len(entriesOf(y))
		v.members = func(yield func(rawMember) bool) {
			for key, entry := range p.entries(y) {
				m := rawMember{key: key, at: posOf(entry.Key), read: p.reading(entry.Value)}
				if hidden(entry.Value) {
					m.hint = "inside { } quote an expression as a whole if it holds , # ! or a quote"
				}
				if !yield(m) {
					return
				}
			}
		}
	default:
		p.locate(&v, y)
	}
	return v
}

// locate sets the text of a scalar, and notes whether the file has it unchanged.
func (p *treeParser) locate(v *rawValue, y ast.Node) {
	tok := y.GetToken()
	if lit, ok := y.(*ast.LiteralNode); ok {
		v.text = strings.TrimSuffix(lit.Value.Value, "\n")
		first := p.line(tok.Position.Line + 1)
		v.indent = len(first) - len(strings.TrimLeft(first, " "))
		v.textAt = pos{tok.Position.Line + 1, v.indent + 1}
		v.exact = tok.Type == token.LiteralType
		return
	}
	v.text, v.textAt = tok.Value, v.at
	if tok.Type == token.SingleQuoteType || tok.Type == token.DoubleQuoteType {
		v.textAt.column++
	}
	v.exact = strings.HasPrefix(p.restOfLine(v.textAt), v.text)
}

// entriesOf lists the entries of a mapping.
func entriesOf(mapping ast.Node) []*ast.MappingValueNode {
	if only, ok := mapping.(*ast.MappingValueNode); ok {
		return []*ast.MappingValueNode{only}
	}
	return mapping.(*ast.MappingNode).Values
}

// entries yields the entries of a mapping by their keys. It reports and skips a key that is repeated or not a scalar.
func (p *treeParser) entries(mapping ast.Node) iter.Seq2[string, *ast.MappingValueNode] {
	return func(yield func(string, *ast.MappingValueNode) bool) {
		first := map[string]pos{}
		for _, entry := range entriesOf(mapping) {
			if p.stopped {
				return
			}
			key, at := entry.Key.GetToken().Value, posOf(entry.Key)
			p.expansion.bytes += len(key)
			switch entry.Key.(type) {
			case *ast.MergeKeyNode:
				p.add(at, "repeat the fields, or put an anchor on a whole value", "merge keys (<<) are not supported")
				continue
			case *ast.MappingKeyNode:
				p.add(at, "", "write `name: value` instead of a key with ?")
				continue
			}
			if before, ok := first[key]; ok {
				p.add(at, "", "%s is given twice; the first is in line %d", strconv.Quote(key), before.line)
				continue
			}
			first[key] = at
			if !yield(key, entry) {
				return
			}
		}
	}
}

// unspaced returns the text a:b of an element of a list in braces, as host:9092, which the YAML parser takes for a
// key and a value although no blank follows the colon.
func unspaced(y ast.Node) (string, bool) {
	m, ok := y.(*ast.MappingNode)
	if ok && len(m.Values) == 1 && !strings.HasPrefix(m.GetToken().Value, "{") {
		y = m.Values[0]
	}
	v, ok := y.(*ast.MappingValueNode)
	if !ok || v.Value == nil {
		return "", false
	}
	key, colon, val := v.Key.GetToken(), v.Start, v.Value.GetToken()
	plain := key.Type == token.StringType && (val.Type == token.StringType || val.Type == token.IntegerType)
	if !plain || colon.Position.Line != val.Position.Line || colon.Position.Column+1 != val.Position.Column {
		return "", false
	}
	return key.Value + ":" + val.Value, true
}

// hidden reports whether a flow mapping's value is an artifact of YAML splitting an expression at a comma.
func hidden(y ast.Node) bool {
	t, ok := y.(*ast.NullNode)
	return ok && t.GetToken().Value == "null" && t.GetToken().Type == token.ImplicitNullType
}

// cut notices expressions that YAML cut at a comma: in {a: f(x, y)} it sees a key `y)` without a value. Such a piece
// is reported once, with the whole value in quotes.
func (p *treeParser) cut(f *field, m *ast.MappingNode) bool {
	if f.item.kind != kindExpr && f.item.kind != kindAggregate {
		return false
	}
	found := false
	for i := 1; i < len(m.Values); i++ {
		if !hidden(m.Values[i].Value) {
			continue
		}
		j := i - 1
		for j > 0 && hidden(m.Values[j].Value) {
			j--
		}
		if hidden(m.Values[j].Value) || checkFieldName(m.Values[i].Key.GetToken().Value) == nil {
			continue
		}
		parts := []string{m.Values[j].Value.GetToken().Value}
		for k := j + 1; k <= i; k++ {
			parts = append(parts, m.Values[k].Key.GetToken().Value)
		}
		for i+1 < len(m.Values) && hidden(m.Values[i+1].Value) {
			i++
			parts = append(parts, m.Values[i].Key.GetToken().Value)
		}
		found = true
		p.add(posOf(m.Values[j].Value), fmt.Sprintf("write %s: %s", m.Values[j].Key.GetToken().Value, strconv.Quote(strings.Join(parts, ", "))),
			"inside { } YAML splits this expression at the comma")
	}
	return found
}
