package purity

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
)

// leaf is a part of a value that has no parts itself. Its exported fields are saved by Comparer.Save.
type leaf struct {
	Path, Text string
	// address is that of the memory which holds the leaf. It is 0 if the leaf is copied with the value.
	address uintptr
	via     *route
}

// route lists the types of the pointers, slices and maps that lead to a leaf, from the innermost one.
type route struct {
	reference reflect.Type
	outer     *route
}

// snapshot is the content of some values at one moment. It follows pointers, and has the entries of maps in key order.
type snapshot struct {
	leaves []leaf
	// arrays has the memory of each slice, up to its capacity.
	arrays []span
	// isCut says that the values are too large or too deep, so leaves are missing.
	isCut bool
	// skipsLocked says that a struct with a lock or an atomic variable is missing.
	skipsLocked bool

	// readsPrivate includes the unexported fields of what pointers point to. A type may keep a cache in those.
	readsPrivate bool
	// readsSpare, if not nil, reports whether to include the element at an address, which follows the end of a slice.
	readsSpare func(address uintptr) bool
}

type span struct{ start, end uintptr }

const (
	maxLeaves = 10_000
	maxDepth  = 24 // also ends cycles

	zoneSuffix  = " (time zone)"
	spareSuffix = " (spare capacity)"
)

// place is a position in the value that a snapshot is reading.
type place struct {
	path    string
	address uintptr // of the closest enclosing memory that has one
	depth   int
	pointee bool // the value is what a pointer points to, or a field of that
	via     *route
}

func (p place) at(suffix string) place {
	p.path += suffix
	p.depth++
	return p
}

func (s *snapshot) add(path string, v reflect.Value) { s.walk(v, place{path: path}) }

func (s *snapshot) put(p place, text string) {
	s.leaves = append(s.leaves, leaf{p.path, text, p.address, p.via})
}

func (s *snapshot) walk(v reflect.Value, p place) {
	if s.isCut || len(s.leaves) >= maxLeaves || p.depth > maxDepth {
		s.isCut = true
		return
	}
	if v.CanAddr() && v.Type().Size() > 0 {
		p.address = v.UnsafeAddr()
	}
	if k := v.Kind(); k == reflect.Pointer || k == reflect.Slice || k == reflect.Map {
		p.via = &route{v.Type(), p.via}
	}
	switch v.Kind() {
	case reflect.Invalid:
		s.put(p, "nil")
	case reflect.Pointer, reflect.Interface:
		s.reference(v, p)
	case reflect.Slice, reflect.Array:
		s.list(v, p)
	case reflect.Map:
		s.entries(v, p)
	case reflect.Struct:
		s.fields(v, p)
	default:
		s.put(p, scalarText(v))
	}
}

func scalarText(v reflect.Value) string {
	switch {
	case v.Kind() == reflect.String:
		return strconv.Quote(v.String())
	case v.Kind() == reflect.Bool:
		return strconv.FormatBool(v.Bool())
	case v.CanInt():
		return strconv.FormatInt(v.Int(), 10)
	case v.CanUint():
		return strconv.FormatUint(v.Uint(), 10)
	case v.CanFloat():
		return strconv.FormatFloat(v.Float(), 'g', -1, v.Type().Bits())
	case v.CanComplex():
		return fmt.Sprint(v.Complex())
	}
	return v.Type().String() // functions and channels have no content to compare
}

func (s *snapshot) reference(v reflect.Value, p place) {
	switch {
	case v.IsNil():
		s.put(p, "nil")
	case v.Type() == reflect.TypeFor[*time.Location](): // it loads and caches its rules
	case v.Type() == reflect.TypeFor[error]() && v.CanInterface():
		s.put(p, "error "+strconv.Quote(fmt.Sprint(v.Interface())))
	default:
		p.pointee = v.Kind() == reflect.Pointer
		s.walk(v.Elem(), p.at(""))
	}
}

func (s *snapshot) list(v reflect.Value, p place) {
	element := v.Type().Elem()
	isSlice := v.Kind() == reflect.Slice
	if isSlice {
		p.pointee = false
		s.arrays = append(s.arrays, span{v.Pointer(), v.Pointer() + uintptr(v.Cap())*element.Size()})
	}
	n := v.Len()
	if isSlice && element.Kind() == reflect.Uint8 && n > 0 {
		p.address = v.Pointer()
		s.put(p, strconv.Quote(string(v.Bytes())))
	} else {
		for i := 0; i < n && !s.isCut; i++ {
			s.walk(v.Index(i), p.at("["+strconv.Itoa(i)+"]"))
		}
		s.putLength(p, n)
	}
	if isSlice && v.Cap() > n && s.readsSpare != nil {
		if next := v.Slice(0, n+1).Index(n); s.readsSpare(next.UnsafeAddr()) {
			s.walk(next, p.at("["+strconv.Itoa(n)+"]"+spareSuffix))
		}
	}
}

func (s *snapshot) putLength(p place, n int) {
	p.path = "len(" + p.path + ")"
	s.put(p, strconv.Itoa(n))
}

func (s *snapshot) entries(v reflect.Value, p place) {
	if v.Len() > maxLeaves {
		s.isCut = true
		return
	}
	type entry struct {
		key   string
		value reflect.Value
	}
	var all []entry
	for it := v.MapRange(); it.Next(); { // order: sorted below
		var key snapshot
		key.walk(it.Key(), place{depth: p.depth + 1})
		all = append(all, entry{key.text(), it.Value()})
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(a.key, b.key) })
	p.address = cmp.Or(v.Pointer(), p.address)
	p.pointee = false
	for _, e := range all {
		s.walk(e.value, p.at("["+e.key+"]"))
	}
	s.putLength(p, len(all))
}

func (s *snapshot) fields(v reflect.Value, p place) {
	traits := traitsOf(v.Type())
	switch {
	case traits.isSynchronized: // another goroutine may be changing it
		s.skipsLocked = true
		return
	case v.Type() == reflect.TypeFor[time.Time]() && v.CanInterface():
		t := v.Interface().(time.Time)
		s.put(p, t.UTC().Format(time.RFC3339Nano))
		s.put(p.at(zoneSuffix), t.Format("-07:00"))
		return
	case traits.isScalar && v.CanInterface():
		s.put(p, fmt.Sprint(v.Interface()))
		return
	}
	for i, f := range traits.fields {
		if traits.shows(f, s.readsPrivate || !p.pointee) {
			s.walk(v.Field(i), p.at("."+f.Name))
		}
	}
}

// isComplete reports whether equal leaves mean equal values.
func (s *snapshot) isComplete() bool { return !s.isCut && !s.skipsLocked }

// digest covers the leaves.
func (s *snapshot) digest() uint64 {
	h := xxhash.New()
	for _, l := range s.leaves {
		h.WriteString(l.Path + "\x00" + l.Text + "\x00")
	}
	return h.Sum64()
}

// text returns the leaves in one line, without lengths and time zones.
func (s *snapshot) text() string {
	var parts []string
	for _, l := range s.leaves {
		switch {
		case l.isDetail():
		case l.Path == "":
			parts = append(parts, l.Text)
		default:
			parts = append(parts, strings.TrimPrefix(l.Path, ".")+"="+l.Text)
		}
	}
	return strings.Join(parts, " ")
}

func (l leaf) isDetail() bool {
	return strings.HasPrefix(l.Path, "len(") || strings.HasSuffix(l.Path, zoneSuffix)
}

// isSpare reports whether a path leads to an element after the end of a slice.
func isSpare(path string) bool { return strings.Contains(path, spareSuffix) }

// covers reports whether an address belongs to the values.
func (s *snapshot) covers(address uintptr) bool {
	return slices.ContainsFunc(s.leaves, func(l leaf) bool { return l.address == address }) ||
		slices.ContainsFunc(s.arrays, func(a span) bool { return a.start <= address && address < a.end })
}

// change is a leaf that differs between two snapshots. A text is empty if that snapshot lacks the leaf.
type change struct {
	path, first, second string
	address             uintptr
}

// changes lists the leaves that differ, beginning with those that the first snapshot has.
func changes(first, second []leaf) (all []change) {
	unmatched := make(map[string]string, len(second))
	for _, l := range second {
		unmatched[l.Path] = l.Text
	}
	for _, l := range first {
		if text := unmatched[l.Path]; text != l.Text {
			all = append(all, change{l.Path, l.Text, text, l.address})
		}
		delete(unmatched, l.Path)
	}
	for _, l := range second {
		if _, ok := unmatched[l.Path]; ok {
			all = append(all, change{l.Path, "", l.Text, l.address})
		}
	}
	return all
}
