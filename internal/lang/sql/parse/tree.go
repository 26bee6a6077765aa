package parse

import (
	"reflect"
	"slices"
	"sync"

	"github.com/sqlc-dev/oliphant/ast"
	"google.golang.org/protobuf/proto"
)

// Walk calls visit for n and all its descendants, parents first. If visit returns false, the node's children are skipped.
func Walk(n *ast.Node, visit func(*ast.Node) bool) {
	eachStruct(reflect.ValueOf(n), 0, func(v reflect.Value, _ int) bool {
		n, isNode := reflect.TypeAssert[*ast.Node](v)
		return !isNode || visit(n)
	})
}

// Clone returns a copy of a query that may be modified.
func Clone(query *ast.SelectStmt) *ast.SelectStmt { return proto.CloneOf(query) }

// Location returns the offset of the first token of a node that has a location, or -1.
func Location(n *ast.Node) int {
	first := -1
	eachStruct(reflect.ValueOf(n), 0, func(v reflect.Value, _ int) bool {
		// No part of a statement is at offset 0, which the parser leaves in some of the nodes that it adds.
		if located, ok := reflect.TypeAssert[interface{ GetLocation() int32 }](v); ok {
			if at := int(located.GetLocation()); at > 0 && (first < 0 || at < first) {
				first = at
			}
		}
		return true
	})
	return first
}

// Names returns the parts of a qualified name. A star is "*".
func Names(list []*ast.Node) []string {
	all := make([]string, len(list))
	for i, n := range list {
		all[i] = n.GetString_().GetSval()
		if n.GetAStar() != nil {
			all[i] = "*"
		}
	}
	return all
}

// Equal reports whether two trees are the same but for their locations.
func Equal(a, b *ast.Node) bool { return equal(reflect.ValueOf(a), reflect.ValueOf(b)) }

var locationFields = []string{"Location", "ListStart", "ListEnd", "RexprListStart", "RexprListEnd"}

func equal(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.Interface, reflect.Pointer:
		if a.IsNil() || b.IsNil() {
			return a.IsNil() == b.IsNil()
		}
		return a.Elem().Type() == b.Elem().Type() && equal(a.Elem(), b.Elem())
	case reflect.Slice:
		same := a.Len() == b.Len()
		for i := 0; same && i < a.Len(); i++ {
			same = equal(a.Index(i), b.Index(i))
		}
		return same
	case reflect.Struct:
		for field, v := range a.Fields() {
			if field.IsExported() && !slices.Contains(locationFields, field.Name) && !equal(v, b.FieldByIndex(field.Index)) {
				return false
			}
		}
		return true
	}
	return a.Equal(b)
}

// relocate adds base to the locations in a statement. It returns false if the tree is deeper than maxTreeDepth.
// size estimates the number of its locations.
func relocate(raw *ast.RawStmt, base, size int) (ok bool) {
	ok = true
	seen := make(map[uintptr]bool, size) // the parser shares some subtrees
	eachStruct(reflect.ValueOf(raw), 0, func(v reflect.Value, depth int) bool {
		// A level of the tree is a Node, the wrapper of its variant, and the variant.
		ok = ok && depth <= 3*maxTreeDepth
		i := fieldsOf(v.Type().Elem()).location
		if !ok || i < 0 {
			return ok
		}
		if seen[v.Pointer()] {
			return false
		}
		seen[v.Pointer()] = true
		if at := v.Elem().Field(i); at.Int() > 0 {
			at.SetInt(at.Int() + int64(base))
		}
		return true
	})
	return ok
}

// eachStruct visits the pointers to structs in a tree, parents first.
func eachStruct(v reflect.Value, depth int, visit func(pointer reflect.Value, depth int) bool) {
	switch v.Kind() {
	case reflect.Interface:
		eachStruct(v.Elem(), depth, visit)
	case reflect.Slice:
		for i := range v.Len() {
			eachStruct(v.Index(i), depth, visit)
		}
	case reflect.Pointer:
		if v.IsNil() || !visit(v, depth) {
			return
		}
		node := v.Elem()
		for _, i := range fieldsOf(node.Type()).children {
			eachStruct(node.Field(i), depth+1, visit)
		}
	}
}

// nodeFields has the indexes of some fields of a struct in a tree.
type nodeFields struct {
	children []int // those that can hold other nodes
	location int   // -1 if there is none
}

// fieldsByType caches findFields, because reflection is slow to describe a field.
var fieldsByType sync.Map

func fieldsOf(t reflect.Type) *nodeFields {
	known, ok := fieldsByType.Load(t)
	if !ok {
		known, _ = fieldsByType.LoadOrStore(t, findFields(t))
	}
	return known.(*nodeFields)
}

func findFields(t reflect.Type) *nodeFields {
	all := &nodeFields{location: -1}
	for field := range t.Fields() {
		switch kind := field.Type.Kind(); {
		case !field.IsExported():
		case kind == reflect.Interface, kind == reflect.Slice, kind == reflect.Pointer:
			all.children = append(all.children, field.Index[0])
		case kind == reflect.Int32 && field.Name == "Location":
			all.location = field.Index[0]
		}
	}
	return all
}
