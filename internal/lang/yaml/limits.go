package yaml

import (
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/tridentd/tridentd/internal/lang/diag"
)

// The limits of a YAML file, which docs/reference/limits.md lists. The YAML library stores each value's whole path and
// copies a mapping for each of its keys, so without them its cost is quadratic.
const (
	maxDepth     = 100
	maxKeys      = 10_000 // the most keys of one mapping
	maxPathBytes = 1024   // the keys that lead to a value, together
	// These apply with aliases expanded.
	maxNodes         = 100_000
	maxExpandedBytes = 16 << 20
)

// level is an open mapping or list.
type level struct {
	column int // 0 inside brackets
	list   bool
	keys   int
	path   int // the length of the keys down to the latest one of this level
}

// withinLimits checks the tokens of a file before they are parsed, and reports the first limit that they exceed.
func withinLimits(r *diag.Reporter, tokens token.Tokens) bool {
	open := []level{{}}
	brackets := 0
	values := 0
	chain := 0
	push := func(column int, list bool) {
		open = append(open, level{column: column, list: list, path: open[len(open)-1].path})
	}
	// enter continues the indented level that an entry at the column belongs to, or opens it.
	enter := func(column int, list bool) {
		top := open[len(open)-1]
		for top.column > column || top.column == column && top.list && !list {
			open = open[:len(open)-1]
			top = open[len(open)-1]
		}
		if top.column < column || top.list != list {
			push(column, list)
		}
	}
	for _, t := range tokens {
		column := max(t.Position.Column, 1)
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			brackets++
			push(0, false)
		case token.SequenceEndType, token.MappingEndType:
			if brackets > 0 {
				brackets--
				open = open[:len(open)-1]
			}
		case token.CollectEntryType:
			values, chain = values+1, 0
		case token.SequenceEntryType, token.MappingKeyType:
			values++
			if brackets == 0 {
				chain = 0
				enter(column, true)
			} else {
				chain++
			}
		case token.MappingValueType:
			if t.Prev == nil {
				continue
			}
			if brackets == 0 {
				values, chain = values+1, 0
				enter(max(t.Prev.Position.Column, 1), false)
			} else {
				chain++
			}
			top := &open[len(open)-1]
			top.keys, top.path = top.keys+1, open[len(open)-2].path+len(t.Prev.Value)
		case token.AnchorType, token.TagType:
			chain++ // each wraps what follows, as a key inside brackets does
		default:
			continue
		}
		switch at, top := (diag.Pos{Line: t.Position.Line, Column: column}), open[len(open)-1]; {
		case len(open) > maxDepth+1 || chain > 2*maxDepth:
			r.Add(at, "", "values are nested deeper than the limit of %d levels", maxDepth)
		case top.path > maxPathBytes:
			r.Add(at, "", "the path of keys to this value is longer than the limit of %d bytes", maxPathBytes)
		case top.keys > maxKeys:
			r.Add(at, "", "a mapping has more than the limit of %d keys", maxKeys)
		case values > maxNodes:
			r.Add(at, "", "the file has more than the limit of %d values", maxNodes)
		default:
			continue
		}
		return false
	}
	return true
}

// expansion counts what the parser has read with aliases expanded.
type expansion struct {
	nodes, bytes, depth int
}

// enter counts a value, and reports whether it is within the limits. If so, the caller calls leave after reading it.
func (p *treeParser) enter(y ast.Node) bool {
	x := &p.expansion
	if p.Stopped {
		return false
	}
	x.nodes++
	if text, ok := y.(*ast.LiteralNode); ok {
		x.bytes += len(text.Value.Value)
	} else if t := y.GetToken(); t != nil {
		x.bytes += len(t.Value)
	}
	switch {
	case x.nodes > maxNodes:
		p.Add(posOf(y), "", "the file expands to more than %d values", maxNodes)
	case x.bytes > maxExpandedBytes:
		p.Add(posOf(y), "", "the file expands to more than %d MiB", maxExpandedBytes>>20)
	case x.depth > 2*maxDepth: // anchors and aliases count as levels here
		p.Add(posOf(y), "an alias may refer to itself",
			"aliases nest values deeper than the limit of %d levels", maxDepth)
	default:
		x.depth++
		return true
	}
	p.Stopped = true
	return false
}

func (p *treeParser) leave() { p.expansion.depth-- }
