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

	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// treeParser reads the syntax tree of a YAML file as the settings of a grammar.
type treeParser struct {
	setting.Reader
	anchors   map[string]ast.Node
	expansion expansion
}

// parseSettings reads a file. It returns nil if the file has problems that leave its content unknown.
func parseSettings(r *diag.Reporter, env func(string) (string, bool), g *setting.Field) *setting.Node {
	p := &treeParser{Reader: setting.Reader{Reporter: r, Env: env}}
	root := p.parseTree(g)
	if p.Swallowed || p.Stopped {
		return nil
	}
	return root
}

// parseTree parses a file. If parsing cannot continue, it reports why and returns nil.
func (p *treeParser) parseTree(g *setting.Field) *setting.Node {
	f := p.parseYAML()
	if f == nil {
		return nil
	}
	var body ast.Node
	for _, d := range f.Docs {
		switch {
		case d.Body == nil:
		case body != nil:
			p.Add(posOf(d.Body), "", "a second document in the file: a file holds one pipeline")
		default:
			body = d.Body
		}
	}
	if body == nil {
		p.Add(diag.Pos{}, "it begins with a line like `pipeline: words`", "the file is empty")
		return nil
	}
	p.anchors = map[string]ast.Node{}
	return p.value(g, "the file", body, posOf(body))
}

// parseYAML returns the file's syntax tree, or reports why there is none. It recovers from a panic of the library.
func (p *treeParser) parseYAML() *ast.File {
	defer func() {
		if v := recover(); v != nil {
			p.Add(diag.Pos{}, "", "this is not YAML: %v", v)
		}
	}()
	tokens := lexer.Tokenize(p.Text)
	if !withinLimits(p.Reporter, tokens) {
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
		p.Add(diag.Pos{}, "", "%v", err)
		return
	}
	at := diag.Pos{Line: ye.GetToken().Position.Line, Column: ye.GetToken().Position.Column}
	msg, hint := ye.GetMessage(), ""
	line := p.Line(at.Line)
	switch {
	case strings.Contains(msg, "tag") || strings.Contains(line, ": !"):
		hint = "an expression that begins with ! must be quoted: \"!x\""
	case strings.Contains(msg, "not allowed in this context"):
		hint = "a value that begins with a quote or holds \": \" must be quoted as a whole: '\"a\" + b'"
	case strings.ContainsRune(line, '{'):
		hint = "inside { } quote an expression as a whole if it holds , # ! or a quote"
	}
	p.Add(at, hint, "not valid YAML: %s", msg)
}

func posOf(n ast.Node) diag.Pos {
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
		return diag.Pos{Line: t.Position.Line, Column: t.Position.Column}
	}
	return diag.Pos{}
}

// value reads y as a value of f. It resolves aliases, and reports the mistakes that only YAML's syntax allows.
func (p *treeParser) value(f *setting.Field, what string, y ast.Node, keyAt diag.Pos) *setting.Node {
	if !p.enter(y) {
		return nil
	}
	defer p.leave()
	if f.Kind == setting.Data {
		l := p.literal(y, keyAt)
		if l == nil {
			return nil
		}
		return &setting.Node{Field: f, At: l.at, KeyAt: keyAt, Data: l}
	}
	isExpression := f.Kind == setting.Expr || f.Kind == setting.Aggregate
	switch t := y.(type) {
	case *ast.AnchorNode:
		p.anchors[t.Name.GetToken().Value] = t.Value
		return p.value(f, what, t.Value, keyAt)
	case *ast.AliasNode:
		name := t.Value.GetToken().Value
		target, ok := p.anchors[name]
		if !ok {
			p.Add(posOf(y), "", "anchor &%s is not defined before this alias", name)
			return nil
		}
		return p.value(f, what, target, keyAt)
	case *ast.TagNode:
		p.Swallowed = true
		hint := ""
		if isExpression {
			hint = "write \"" + strings.ReplaceAll(strings.TrimSpace(p.RestOfLine(posOf(y))), `"`, `\"`) + "\""
		}
		p.Add(posOf(y), hint, "YAML reads %s as a tag; quote a value that begins with !", t.Start.Value)
		return nil
	case *ast.NullNode:
		switch isCollection := f.Kind == setting.Object || f.Kind == setting.Map || f.Kind == setting.List; {
		case isExpression:
			p.Add(keyAt, "expected an expression; quote it if it begins with # or !", "%s has no value", what)
			return nil
		case !isCollection && !hidden(y):
			p.Add(keyAt, "quote it if it is a string: "+strconv.Quote(t.GetToken().Value), "%s has no value", what)
			return nil
		}
	case *ast.MappingNode:
		if f.Kind == setting.Map && t.IsFlowStyle && p.cut(f, t) {
			return nil
		}
	}
	if text, ok := unspaced(y); ok && f.Kind == setting.String {
		return p.Read(f, what, setting.Raw{At: posOf(y), Text: text}, keyAt)
	}
	return p.Read(f, what, p.raw(y), keyAt)
}

// reading returns the function that reads y.
func (p *treeParser) reading(y ast.Node) setting.ReadFunc {
	return func(f *setting.Field, what string, keyAt diag.Pos) *setting.Node { return p.value(f, what, y, keyAt) }
}

// raw describes y, which is neither an anchor, an alias nor a tag.
func (p *treeParser) raw(y ast.Node) setting.Raw {
	v := setting.Raw{At: posOf(y), Reread: p.reading(y)}
	switch t := y.(type) {
	case *ast.NullNode:
		v.Shape = setting.ShapeNull
	case *ast.SequenceNode:
		v.Shape, v.Count = setting.ShapeList, len(t.Values)
		v.Members = func(yield func(setting.Member) bool) {
			for _, item := range t.Values {
				if !yield(setting.Member{At: posOf(item), Read: p.reading(item)}) {
					return
				}
			}
		}
	case *ast.MappingNode, *ast.MappingValueNode:
		v.Shape, v.Count = setting.ShapeMapping, len(entriesOf(y))
		v.Members = func(yield func(setting.Member) bool) {
			for key, entry := range p.entries(y) {
				m := setting.Member{Key: key, At: posOf(entry.Key), Read: p.reading(entry.Value)}
				if hidden(entry.Value) {
					m.Hint = "inside { } quote an expression as a whole if it holds , # ! or a quote"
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
func (p *treeParser) locate(v *setting.Raw, y ast.Node) {
	tok := y.GetToken()
	if lit, ok := y.(*ast.LiteralNode); ok {
		v.Text = strings.TrimSuffix(lit.Value.Value, "\n")
		first := p.Line(tok.Position.Line + 1)
		v.Indent = len(first) - len(strings.TrimLeft(first, " "))
		v.TextAt = diag.Pos{Line: tok.Position.Line + 1, Column: v.Indent + 1}
		v.Exact = tok.Type == token.LiteralType
		return
	}
	v.Text, v.TextAt = tok.Value, v.At
	if tok.Type == token.SingleQuoteType || tok.Type == token.DoubleQuoteType {
		v.TextAt.Column++
	}
	v.Exact = strings.HasPrefix(p.RestOfLine(v.TextAt), v.Text)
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
		first := map[string]diag.Pos{}
		for _, entry := range entriesOf(mapping) {
			if p.Stopped {
				return
			}
			key, at := entry.Key.GetToken().Value, posOf(entry.Key)
			p.expansion.bytes += len(key)
			switch entry.Key.(type) {
			case *ast.MergeKeyNode:
				p.Add(at, "repeat the fields, or put an anchor on a whole value", "merge keys (<<) are not supported")
				continue
			case *ast.MappingKeyNode:
				p.Add(at, "", "write `name: value` instead of a key with ?")
				continue
			}
			if before, ok := first[key]; ok {
				p.Add(at, "", "%s is given twice; the first is in line %d", strconv.Quote(key), before.Line)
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
	key := v.Key.GetToken()
	colon := v.Start
	val := v.Value.GetToken()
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
func (p *treeParser) cut(f *setting.Field, m *ast.MappingNode) bool {
	if f.Item.Kind != setting.Expr && f.Item.Kind != setting.Aggregate {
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
		if hidden(m.Values[j].Value) || setting.CheckFieldName(m.Values[i].Key.GetToken().Value) == nil {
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
		p.Add(posOf(m.Values[j].Value),
			fmt.Sprintf("write %s: %s", m.Values[j].Key.GetToken().Value, strconv.Quote(strings.Join(parts, ", "))),
			"inside { } YAML splits this expression at the comma")
	}
	return found
}
