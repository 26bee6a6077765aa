package secret

import (
	"errors"
	"strings"
)

// ErrAmbiguousURL is the error of EscapeUserinfo. It quotes nothing of the URL.
var ErrAmbiguousURL = errors.New("it has an @ after a /, ? or #, so it is not clear where the password ends")

// AmbiguousURLRemedy says how to fix ErrAmbiguousURL.
const AmbiguousURLRemedy = "write @ as %40, / as %2F, ? as %3F and # as %23 in user, password and database, " +
	"or use password_file"

// EscapeUserinfo prepares a database URL for a parser that could take part of the password for the host or the
// database, which messages show. It escapes every @ of the user and the password, and returns ErrAmbiguousURL if their
// end is not clear. Text that is not a URL is returned unchanged.
func EscapeUserinfo(raw string) (string, error) {
	scheme, rest, ok := strings.Cut(raw, "://")
	if !ok || strings.ContainsAny(scheme, "= ") {
		return raw, nil
	}
	authority, tail := rest, ""
	if i := strings.IndexAny(rest, "/?#"); i >= 0 {
		authority, tail = rest[:i], rest[i:]
	}
	if strings.Contains(authority, ":") && hasStrayAt(tail) {
		return "", ErrAmbiguousURL
	}
	extra := max(strings.Count(authority, "@")-1, 0)
	return scheme + "://" + strings.Replace(authority, "@", "%40", extra) + tail, nil
}

// hasStrayAt reports whether what follows the host has an @ anywhere but in the value of a query parameter.
func hasStrayAt(tail string) bool {
	path, query, _ := strings.Cut(tail, "?")
	for param := range strings.SplitSeq(query, "&") {
		if name, _, _ := strings.Cut(param, "="); strings.Contains(name, "@") {
			return true
		}
	}
	return strings.Contains(path, "@")
}
