package engine

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/probe"
)

// push passes a value to the next operator.
type push[T any] func(rc *rec, v T)

// node is a point in the graph to which consumers attach.
type node struct {
	stepName
	of   *valueType
	outs []any // each is a func(*builder) push[T]
	// functions is that of the pipeline. It may be nil.
	functions *probe.Set
}

// valueType has the generic code that the nodes with values of one type T need. See boxed.go.
type valueType struct {
	reflect.Type
	// build calls a func(*builder) push[T].
	build func(consumer any, b *builder) any
	// fanOut returns a push[T] that calls several others. It reports to the observer of functions, unless that is nil.
	fanOut func(pushes []any, functions *probe.Set) any
	// box returns a push[T] that stores each value in variable, which is a *T, and passes that to next.
	box func(variable any, next push[any]) any
	// unbox returns a function that passes boxed values to a push[T].
	unbox func(next any) push[any]
}

// newNode returns a node for values of type T. step may be empty.
//
//go:noinline
func newNode[T any](step string) *node {
	of := &valueType{Type: reflect.TypeFor[T]()}
	of.build = func(consumer any, b *builder) any { return consumer.(func(*builder) push[T])(b) }
	of.fanOut = func(pushes []any, functions *probe.Set) any {
		return push[T](func(rc *rec, v T) {
			if functions != nil && functions.Observer() != nil {
				of.pushObserved(functions, rc, new(v), pushes)
				return
			}
			for _, next := range pushes {
				next.(push[T])(rc, v)
			}
		})
	}
	of.box = func(variable any, next push[any]) any {
		box := variable.(*T)
		return push[T](func(rc *rec, v T) {
			*box = v
			next(rc, variable)
		})
	}
	of.unbox = func(next any) push[any] {
		typed := next.(push[T])
		return func(rc *rec, box any) { typed(rc, *box.(*T)) }
	}
	return of.newNode(step)
}

func (t *valueType) newNode(step string) *node { return &node{stepName: stepName{step: step}, of: t} }

// newVariable returns a pointer to a new T.
func (t *valueType) newVariable() any { return reflect.New(t.Type).Interface() }

// add adds a consumer: a func(*builder) push[T], or a builtConsumer.
func (n *node) add(consumer any) { n.outs = append(n.outs, consumer) }

// builtConsumer is a consumer that is not generic. It returns a push[T].
type builtConsumer func(b *builder) any

// build returns the push that passes a value to all consumers of the node. It is built once for each builder, even if
// several paths lead to the node.
func (n *node) build(b *builder) any {
	if f, ok := b.memo[n]; ok {
		b.reachNode(n)
		return f
	}
	pushes := make([]any, 0, len(n.outs))
	for _, consumer := range n.outs {
		before := b.mark()
		f := n.of.buildConsumer(consumer, b)
		if b.keeps(n, before) {
			pushes = append(pushes, f)
		}
	}
	switch {
	case n.functions.IsInstalled():
		b.memo[n] = n.of.fanOut(pushes, n.functions)
	case len(pushes) == 1:
		b.memo[n] = pushes[0]
	default:
		b.memo[n] = n.of.fanOut(pushes, nil)
	}
	return b.memo[n]
}

func (t *valueType) buildConsumer(consumer any, b *builder) any {
	if build, ok := consumer.(builtConsumer); ok {
		return build(b)
	}
	return t.build(consumer, b)
}

// buildBoxed is build for boxed values.
func (n *node) buildBoxed(b *builder) push[any] { return n.of.unbox(n.build(b)) }

// consumersOf returns the function that passes a value to all consumers of s.
func consumersOf[T any](s Stream[T], b *builder) push[T] { return s.n.build(b).(push[T]) }

// attach adds a consumer of the values of s.
func attach[T any](s Stream[T], f func(b *builder) push[T]) { anyStream{s.flow, s.n}.attach(f) }

// anyStream is a Stream of any type.
type anyStream struct {
	*flow
	n *node
}

// attach adds a consumer as node.add does.
func (s anyStream) attach(consumer any) {
	s.n.add(consumer)
	s.n.functions = s.p.functions
}

// derive returns a new stream of the same type downstream of s, which runs in the same tasks.
func (s anyStream) derive() anyStream { return s.deriveAt(s.n.of.newNode("")) }

// deriveAt is derive for a stream with the given node.
func (s anyStream) deriveAt(n *node) anyStream {
	f := &flow{p: s.p, sources: s.sources, timed: s.timed, trail: s.trail.downstream(&n.step), at: s.at}
	return anyStream{f, n}
}
