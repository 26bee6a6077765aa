package starter

import (
	"strconv"
	"strings"
)

// Setting is a setting of the source, in a form that both languages can be written from. It has values, or further
// settings below it, or only a name.
type Setting struct {
	Name     string
	Values   []string // ${NAME} in them stands for a variable: see Literal
	List     bool     // it takes several values
	Bare     bool     // its value is not a string
	OnlyYAML bool     // SQL implies it
	Below    []Setting
}

// Literal returns a value for any text, in which no environment variable is substituted.
func Literal(s string) string { return strings.ReplaceAll(strings.ToValidUTF8(s, "?"), "${", "$${") }

// yaml returns the setting as a member of a mapping, on one line.
func (s Setting) yaml() string {
	var parts []string
	for _, v := range s.Values {
		if !s.Bare {
			v = strconv.Quote(v)
		}
		parts = append(parts, v)
	}
	for _, b := range s.Below {
		parts = append(parts, b.yaml())
	}
	switch text := strings.Join(parts, ", "); {
	case s.Below != nil:
		return s.Name + ": {" + text + "}"
	case s.List:
		return s.Name + ": [" + text + "]"
	default:
		return s.Name + ": " + text
	}
}

// options returns the settings below s as options of WITH, whose names begin with a prefix.
func (s Setting) options(prefix string) (all []string) {
	for _, b := range s.Below {
		if b.OnlyYAML {
			continue
		}
		name := prefix + b.Name
		if name == "format" { // that option names s itself
			name = s.Name + ".format"
		}
		for _, v := range b.Values {
			all = append(all, option(name, v))
		}
		all = append(all, b.options(prefix+b.Name+".")...)
	}
	return all
}
