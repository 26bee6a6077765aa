package shape

import (
	"slices"
	"strings"
)

// Drop returns a copy of was in which the field with the given path, in any case, is Dropped. found is false if was has
// no such field, or if both shapes have it.
func Drop(was, is *Shape, path string) (_ *Shape, found bool) {
	was = was.clone()
	c := comparison{seen: map[[2]*Shape]bool{}}
	c.beforeFields = func(was, is *Shape, at place) {
		for _, name := range absentFields(was, is) {
			if strings.EqualFold(path, at.within("."+name).path) && !slices.Contains(was.Dropped, name) {
				was.Dropped = append(slices.Clip(was.Dropped), name)
				found = true
			}
		}
	}
	c.compare(Root(was), Root(is.clone()), place{})
	return was, found
}

// absentFields returns the former fields of was, and those whose names is lacks.
func absentFields(was, is *Shape) []string {
	names := slices.Clone(was.Removed)
	for _, old := range was.Fields {
		if !slices.ContainsFunc(is.Fields, func(f Field) bool { return f.Name == old.Name }) {
			names = append(names, old.Name)
		}
	}
	return names
}
