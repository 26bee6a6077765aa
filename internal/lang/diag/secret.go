package diag

import (
	"regexp"
	"strings"

	"github.com/tridentd/tridentd/internal/base/names"
)

var (
	secretKey  = regexp.MustCompile(`(?i)pass|pwd|secret|token|auth|credential|cookie|signature|(api|access|account|private|-)_?key`)
	secretPart = regexp.MustCompile(`[^\s,"'{}\[\]*&!]{3,}`)
)

// IsSecretKey reports whether a setting holds a secret. It also recognizes a misspelled password.
func IsSecretKey(key string) bool {
	if strings.HasSuffix(key, "_file") {
		return false
	}
	_, near := names.Nearest(key, []string{"password"})
	return near || secretKey.MatchString(key)
}

// SecretParts returns the parts of a secret value that a message could quote.
func SecretParts(value string) []string { return secretPart.FindAllString(value, -1) }
