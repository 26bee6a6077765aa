package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
)

// valuesVar holds NAME=VALUE for each shrunk threshold, separated by spaces. Child processes inherit it.
const valuesVar = "TRIDENTD_TEST_THRESHOLDS"

// variablesDir is a package that exists only in the overlay. It consists of variablesHead and a variable for each
// threshold.
const variablesDir = "internal/shrunk"

const variablesHead = `package shrunk

import (
	"os"
	"strconv"
	"strings"
)

var values = strings.Fields(os.Getenv("` + valuesVar + `"))

func value(name string, normal int64) int64 {
	for _, v := range values {
		if text, found := strings.CutPrefix(v, name+"="); found {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil {
				panic(err)
			}
			return n
		}
	}
	return normal
}
`

// rewriter replaces each constant expression that depends on a threshold with one that reads its variable. The
// declarations stay, so that array lengths and test files still compile.
type rewriter struct {
	*source
	definitions map[types.Object]ast.Expr // of all constants
	numbers     map[types.Object]int      // the position of each threshold in the list
	used        map[int]bool              // by position
	problems    []error
}

// overlay returns the new content of files, by path.
func overlay(s *source, thresholds []threshold) (map[string][]byte, error) {
	r := &rewriter{
		source: s, definitions: map[types.Object]ast.Expr{}, numbers: map[types.Object]int{}, used: map[int]bool{},
	}
	files := map[string][]byte{filepath.Join(s.root, variablesDir, "shrunk.go"): r.declare(thresholds)}
	if r.problems != nil {
		return nil, errors.Join(r.problems...)
	}
	for _, f := range s.files {
		uses := r.usesIn(f)
		if len(uses) == 0 {
			continue
		}
		path := s.fset.File(f.Pos()).Name()
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		files[path] = r.rewrite(f, text, uses)
	}
	for i, t := range thresholds {
		if !r.used[i] {
			r.fail("thresholds.txt: %s has no use that a variable can replace", t.name)
		}
	}
	return files, errors.Join(r.problems...)
}

func (r *rewriter) fail(format string, args ...any) {
	r.problems = append(r.problems, fmt.Errorf(format, args...))
}

// findConstants fills r.definitions, and returns the constants by name. Those inside functions may share a name.
func (r *rewriter) findConstants() map[string][]*types.Const {
	named := map[string][]*types.Const{}
	for _, f := range r.files {
		for n := range ast.Preorder(f) {
			spec, ok := n.(*ast.ValueSpec)
			if !ok {
				continue
			}
			for i, definition := range spec.Values {
				if c, ok := r.info.Defs[spec.Names[i]].(*types.Const); ok {
					name := strings.TrimPrefix(c.Pkg().Path(), r.module+"/") + "." + c.Name()
					named[name] = append(named[name], c)
					r.definitions[c] = definition
				}
			}
		}
	}
	return named
}

// declare finds the constant of each threshold, and returns the package of their variables.
func (r *rewriter) declare(thresholds []threshold) []byte {
	named := r.findConstants()
	text := []byte(variablesHead)
	for i, t := range thresholds {
		if n := len(named[t.name]); n != 1 {
			r.fail("thresholds.txt: %d constants are called %s: correct or remove its line", n, t.name)
			continue
		}
		c := named[t.name][0]
		normal, isInteger := constant.Int64Val(constant.ToInt(c.Val()))
		if !isInteger || normal <= t.most {
			r.fail("thresholds.txt: %s is %s, but must be an integer above its range", t.name, c.Val())
		}
		r.numbers[c] = i
		text = fmt.Appendf(text, "var V%d = value(%q, %d)\n", i, t.name, normal)
	}
	return text
}

// varies reports whether a constant expression depends on a threshold.
func (r *rewriter) varies(e ast.Expr) bool {
	for n := range ast.Preorder(e) {
		name, ok := n.(*ast.Ident)
		if !ok {
			continue
		}
		object := r.info.Uses[name]
		_, isThreshold := r.numbers[object]
		if definition := r.definitions[object]; isThreshold || definition != nil && r.varies(definition) {
			return true
		}
	}
	return false
}

// usesIn returns the outermost constant expressions that must be replaced, in the order of the file.
func (r *rewriter) usesIn(f *ast.File) (uses []ast.Expr) {
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			return n.Tok != token.CONST
		case *ast.ArrayType:
			return false
		case ast.Expr:
			isConstant := r.info.Types[n].Value != nil
			if isConstant && r.varies(n) {
				uses = append(uses, n)
			}
			return !isConstant
		}
		return true
	})
	return uses
}

// rewrite keeps each old expression, multiplied by 0, so that no import becomes unused and no line moves.
func (r *rewriter) rewrite(f *ast.File, text []byte, uses []ast.Expr) []byte {
	qualifier := func(p *types.Package) string {
		if p.Name() == f.Name.Name {
			return ""
		}
		return p.Name()
	}
	offset := r.fset.File(f.Pos()).Offset
	done := offset(f.Name.End())
	out := fmt.Appendf(nil, "%s; import _shrunk %q", text[:done], r.module+"/"+variablesDir)
	for _, e := range uses {
		start, end := offset(e.Pos()), offset(e.End())
		typ := types.TypeString(types.Default(r.info.TypeOf(e)), qualifier)
		out = fmt.Appendf(out, "%s(0*(%s) + %s(%s))", text[done:start], text[start:end], typ, r.expand(e))
		done = end
	}
	return append(out, text[done:]...)
}

// expand returns an expression of type int64 that computes a constant expression from the variables.
func (r *rewriter) expand(e ast.Expr) string {
	if value := constant.ToInt(r.info.Types[e].Value); value.Kind() == constant.Int && !r.varies(e) {
		return value.ExactString()
	}
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return r.expandConstant(r.info.Uses[e])
	case *ast.SelectorExpr:
		return r.expandConstant(r.info.Uses[e.Sel])
	case *ast.BinaryExpr:
		return fmt.Sprintf("(%s %s %s)", r.expand(e.X), e.Op, r.expand(e.Y))
	case *ast.CallExpr:
		if r.info.Types[e.Fun].IsType() {
			return r.expand(e.Args[0])
		}
		var args []string
		for _, arg := range e.Args {
			args = append(args, r.expand(arg))
		}
		return fmt.Sprintf("%s(%s)", types.ExprString(e.Fun), strings.Join(args, ", ")) // min or max
	}
	r.fail("%s: only integer arithmetic can use a constant of thresholds.txt", r.fset.Position(e.Pos()))
	return ""
}

func (r *rewriter) expandConstant(c types.Object) string {
	if i, isThreshold := r.numbers[c]; isThreshold {
		r.used[i] = true
		return fmt.Sprint("_shrunk.V", i)
	}
	return r.expand(r.definitions[c])
}

// writeOverlay writes the files into dir, and returns the argument for the go command's -overlay.
func writeOverlay(dir string, files map[string][]byte) (string, error) {
	replace := map[string]string{}
	for path, text := range files {
		copied := filepath.Join(dir, fmt.Sprint(len(replace), "-", filepath.Base(path)))
		if err := os.WriteFile(copied, text, 0o644); err != nil {
			return "", err
		}
		replace[path] = copied
	}
	index, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, index, 0o644)
}
