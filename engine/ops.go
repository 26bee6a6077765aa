package engine

import (
	"github.com/tridentd/tridentd/internal/base/probe"
)

// Map replaces each value with the result of f.
func Map[T, U any](s Stream[T], f func(T) U) Stream[U] {
	out := Stream[U]{n: newNode[U]("")}
	out.flow = addRecordStep(s.flow, out.n, "map", probe.Func1(&f))
	out.trail.passesAll = true
	attach(s, func(b *builder) push[T] {
		step := out.n.step
		next := consumersOf(out, b)
		return func(rc *rec, v T) {
			var u U
			if !b.careful {
				u = f(v)
			} else if !rc.guard(step, func() { u = f(v) }) {
				return
			}
			next(rc, u)
		}
	})
	return out
}

// addRecordStep returns the flow after a step that takes one value at a time, and sends its results to out. Without a
// kind, the step is not named.
//
//go:noinline
func addRecordStep(in *flow, out *node, kind string, function *probe.Function) *flow {
	f := anyStream{flow: in}.deriveAt(out).flow
	f.ofRecords = in.ofRecords
	if kind != "" {
		out.named(in.p, kind, "")
	}
	in.p.watch(&out.step, function)
	return f
}

// TryMap is like [Map] for a function that needs the batch or can fail.
func TryMap[T, U any](s Stream[T], f func(b *Batch, v T) (U, error)) Stream[U] {
	out := Stream[U]{n: newNode[U]("")}
	out.flow = addRecordStep(s.flow, out.n, "map", probe.Try2(&f))
	out.trail.passesAll = true
	attach(s, func(b *builder) push[T] {
		step := out.n.step
		next := consumersOf(out, b)
		view := &Batch{step: step}
		return func(rc *rec, v T) {
			view.rc = rc
			var u U
			ok := rc.try(b, step, func() (err error) {
				u, err = f(view, v)
				return err
			})
			if ok {
				next(rc, u)
			}
		}
	})
	return out
}

// FlatMap replaces each value with any number of values.
func FlatMap[T, U any](s Stream[T], f func(T) []U) Stream[U] {
	out := Stream[U]{n: newNode[U]("")}
	out.flow = addRecordStep(s.flow, out.n, "flat_map", probe.Func1(&f))
	attach(s, func(b *builder) push[T] {
		step := out.n.step
		next := consumersOf(out, b)
		return func(rc *rec, v T) {
			var us []U
			if !b.careful {
				us = f(v)
			} else if !rc.guard(step, func() { us = f(v) }) {
				return
			}
			for _, u := range us {
				rc.tc.Meter.Examine(1)
				next(rc, u)
			}
		}
	})
	return out
}

// Each calls f for each value, and f may emit any number of values. It is Trident's each with a function.
func Each[T, U any](s Stream[T], f func(b *Batch, v T, emit func(U))) Stream[U] {
	out := process(s, "each", func(b *Batch, v T, emit func(U)) error {
		f(b, v, emit)
		return nil
	})
	s.p.watch(&out.n.step, probe.Void3(&f))
	return out
}

// Process is like [Each] for a function that can fail. What a call emitted before it failed is dropped.
func Process[T, U any](s Stream[T], f func(b *Batch, v T, emit func(U)) error) Stream[U] {
	return process(s, "process", f)
}

func process[T, U any](s Stream[T], kind string, f func(b *Batch, v T, emit func(U)) error) Stream[U] {
	out := Stream[U]{n: newNode[U]("")}
	out.flow = addRecordStep(s.flow, out.n, kind, probe.Func3(&f))
	attach(s, func(b *builder) push[T] {
		step := out.n.step
		next := consumersOf(out, b)
		view := &Batch{step: step}
		var held []U
		emit := func(u U) { held = append(held, u) }
		return func(rc *rec, v T) {
			view.rc = rc
			clear(held)
			held = held[:0]
			if !rc.try(b, step, func() error { return f(view, v, emit) }) {
				return
			}
			for _, u := range held {
				rc.tc.Meter.Examine(1)
				next(rc, u)
			}
		}
	})
	return out
}

// Filter keeps the values for which f is true.
func (s Stream[T]) Filter(f func(T) bool) Stream[T] {
	test := func(box any) bool { return f(*box.(*T)) }
	s.flow, s.n = filter(s.flow, s.n, probe.Func1(&f), test)
	return s
}

func filter(in *flow, n *node, function *probe.Function, test func(box any) bool) (*flow, *node) {
	out := n.of.newNode("")
	anyStream{in, n}.attachBoxed(func(b *builder) push[any] {
		step := out.step
		next := out.buildBoxed(b)
		return func(rc *rec, box any) {
			var keep bool
			if !b.careful {
				keep = test(box)
			} else if !rc.guard(step, func() { keep = test(box) }) {
				return
			}
			if keep {
				next(rc, box)
			} else {
				rc.tc.Filtered++
			}
		}
	})
	return addRecordStep(in, out, "filter", function), out
}

// TryFilter is like [Stream.Filter] for a function that needs the batch or can fail.
func (s Stream[T]) TryFilter(f func(b *Batch, v T) (bool, error)) Stream[T] {
	test := func(b *Batch, box any) (bool, error) { return f(b, *box.(*T)) }
	s.flow, s.n = tryFilter(s.flow, s.n, "filter", probe.Try2(&f), test)
	return s
}

func tryFilter(in *flow, n *node, kind string, function *probe.Function, test func(*Batch, any) (bool, error)) (*flow, *node) {
	out := n.of.newNode("")
	anyStream{in, n}.attachBoxed(func(b *builder) push[any] {
		step := out.step
		next := out.buildBoxed(b)
		view := &Batch{step: step}
		return func(rc *rec, box any) {
			view.rc = rc
			var keep bool
			ok := rc.try(b, step, func() (err error) {
				keep, err = test(view, box)
				return err
			})
			switch {
			case ok && keep:
				next(rc, box)
			case ok:
				rc.tc.Filtered++
			}
		}
	})
	return addRecordStep(in, out, kind, function), out
}

// Peek calls f with each value and forwards the value. f is called again when a batch is rerun, so use it for debugging
// and not for side effects.
func (s Stream[T]) Peek(f func(b *Batch, v T)) Stream[T] {
	s.flow, s.n = peek(s.flow, s.n, probe.Void2(&f), func(b *Batch, box any) { f(b, *box.(*T)) })
	return s
}

//go:noinline
func peek(in *flow, n *node, function *probe.Function, f func(*Batch, any)) (*flow, *node) {
	out, at := tryFilter(in, n, "", function, func(b *Batch, box any) (bool, error) {
		f(b, box)
		return true, nil
	})
	out.trail.passesAll = true
	at.step = "peek" // without a number: it must not rename the steps after it
	return out, at
}
