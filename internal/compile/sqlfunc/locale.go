package sqlfunc

import (
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// Locale holds the settings that the meaning of an expression depends on. The zero Locale is UTC with the case rules of
// C, and the package's functions Call and Cast use that.
//
// An expression that depends on a setting has its value as a constant. So a change of the Locale changes exactly the
// plans whose results it can affect.
type Locale struct {
	// Zone is the name of the time zone. It is empty for UTC.
	Zone string
	// Unicode gives all letters a case and a class, as the lc_ctype C.UTF-8 does. Otherwise only A to Z have them.
	// If Collation is one of ICU, the case rules are ICU's too.
	Unicode bool
	// LibcCase keeps the case rules of the C library although Collation is one of ICU.
	LibcCase bool
	// Collation orders the texts that have no other. If it is empty, all are ordered by code point.
	Collation string
	// AdHoc is set for the query of a reader, which must not build large values while it is bound. It changes no result.
	AdHoc bool
}

// namesOfUTC are the zones that have always been at UTC, without the region Etc.
var namesOfUTC = []string{"UTC", "UCT", "Universal", "Zulu", "GMT", "GMT0", "GMT+0", "GMT-0", "Greenwich"}

// WithZone returns the Locale after SET timezone.
func (l Locale) WithZone(name string) (Locale, error) {
	zone, err := pgtext.LoadZone(name)
	if err != nil {
		return l, err
	}
	return l.InZone(zone.String()), nil
}

// InZone returns the Locale with a zone whose name pgtext.LoadSessionZone takes.
func (l Locale) InZone(name string) Locale {
	l.Zone = name
	if slices.Contains(namesOfUTC, strings.TrimPrefix(strings.TrimPrefix(name, ":"), "Etc/")) {
		l.Zone = ""
	}
	return l
}

// WithCtype returns the Locale after SET lc_ctype.
func (l Locale) WithCtype(name string) (Locale, error) {
	switch lower(name) {
	case "c", "posix":
		l.Unicode = false
	case "c.utf-8", "c.utf8":
		l.Unicode = true
	case "en_us.utf-8", "en_us.utf8":
		l.Unicode = true
		l.LibcCase = true
	default:
		return l, mistake(pgerror.FeatureNotSupported, "write 'C.UTF-8', which gives all letters a case, or 'C'",
			"the locale %.40q is not supported", name)
	}
	return l, nil
}

// Location returns the time zone.
func (l Locale) Location() *time.Location {
	zone, err := pgtext.LoadSessionZone(l.Zone)
	if err != nil { // the name is empty, because any other has been checked
		return time.UTC
	}
	return zone
}

// localFunc builds a call from the converted arguments. It returns the zero Value where the Locale makes no difference.
type localFunc func(l Locale, args []Value) (Value, error)

// localRewrite defines a function in terms of others, whose meaning may depend on the Locale.
//
//go:noinline
func localRewrite(signature string, bind localFunc) *function {
	f, _ := parseSignature(signature)
	f.local = bind
	byName[f.name] = append(byName[f.name], f)
	return f
}

// UsesCaseRules reports whether the results of a function or an operator depend on lc_ctype.
func UsesCaseRules(name string) bool {
	if set := setFunctions[name]; set != nil {
		return set.usesCaseRules
	}
	for _, f := range byName[name] {
		if f.usesCaseRules {
			return true
		}
	}
	return false
}

// localized has the local form of functions that are defined for the zero Locale, by their names and parameters.
var localized = map[string]localFunc{}

// apply is function.apply in this Locale.
func (l Locale) apply(f *function, args []Value, element Type) (Value, error) {
	if l.AdHoc {
		args = f.deferringLarge(args)
	}
	local := f.local
	if local == nil {
		local = localized[f.id]
	}
	if local != nil {
		if v, err := local(l, args); err != nil || !v.Bad() {
			return v, err
		}
	}
	return f.apply(args, element)
}
