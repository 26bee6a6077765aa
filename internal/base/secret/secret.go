// Package secret keeps passwords and tokens out of messages.
package secret

import (
	"cmp"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// The first group of each pattern is a secret.
var (
	inURLs = []*regexp.Regexp{
		regexp.MustCompile(`://[^\s/:]*:(\S+)@`), // up to the last @, because a password may contain one
		regexp.MustCompile(`://[^\s/:]*:([^\s/@\d$][^/@]*)@`),
		regexp.MustCompile(`://[^\s?"']*\?([^\s"']*[^\s"',}\]])`),
		regexp.MustCompile(`(?i)(?:pass(?:word|wd|phrase)|pwd|secret|token|(?:api|access|account|secret)[_.-]?key)\s*=\s*` +
			`('+(?:[^'\\]|\\.)*'*|"(?:[^"\\]|\\.)*"?|\\".*?\\"|[^\s"'=](?:\S*[^\s"',}\]])?)`),
	}
	inSettings = []*regexp.Regexp{
		regexp.MustCompile(`://([^\s/:@]+)@`),
		regexp.MustCompile(`https?://[^\s/?"']+/([^\s?"',]*[^\s?"',}\]])`), // the path of a webhook is its password
		regexp.MustCompile(`\b(?:Bearer|Basic)\s+([^\s"',}]+)`),
	}
	variable = regexp.MustCompile(`\$\{\w+(?:\}|:-|$)`)
)

// MaskPasswords masks the passwords in the URLs and connection strings of a message, and the queries of URLs.
func MaskPasswords(s string) string { return maskMatches(s, inURLs) }

// MaskAddresses is like MaskPasswords, and also masks the other parts of a URL that can be secret, and HTTP
// credentials.
func MaskAddresses(s string) string { return maskMatches(MaskPasswords(s), inSettings) }

func maskMatches(s string, patterns []*regexp.Regexp) string {
	for _, p := range patterns {
		var b strings.Builder
		done := 0
		for _, m := range p.FindAllStringSubmatchIndex(s, -1) {
			b.WriteString(s[done:m[2]] + Mask(s[m[2]:m[3]]))
			done = m[3]
		}
		s = b.String() + s[done:]
	}
	return s
}

// Mask replaces each character of s with a star, so that columns stay where they are. It keeps the names in references
// to environment variables.
func Mask(s string) string {
	stars := func(s string) string { return strings.Repeat("*", utf8.RuneCountInString(s)) }
	var b strings.Builder
	done := 0
	for _, m := range variable.FindAllStringIndex(s, -1) {
		b.WriteString(stars(s[done:m[0]]) + s[m[0]:m[1]])
		done = m[1]
	}
	return b.String() + stars(s[done:])
}

// Remove replaces each of the secrets in text with three stars, also where it is escaped for a URL, HTML or JSON.
func Remove(text string, secrets []string) string {
	var forms []string
	for _, s := range secrets {
		if s != "" {
			forms = append(forms, s, url.QueryEscape(s), url.PathEscape(s), html.EscapeString(s),
				strings.ReplaceAll(s, "/", `\/`))
		}
	}
	slices.SortStableFunc(forms, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	pairs := make([]string, 0, 2*len(forms))
	for _, f := range forms {
		pairs = append(pairs, f, "***")
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
