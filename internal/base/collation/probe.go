package collation

import "strings"

// Probe returns texts whose order tells collations apart: by case, accents, punctuation, digits, scripts, and the
// letters whose position depends on the language. The name of a database's collation says little. With musl, every
// collation sorts by code point.
func Probe() []string {
	const texts = " z|_c|~|-|.|,|$5|#5|9|10|1.5|a|A|b|B|z|Z|a b|a c|a-b|a_b|a.b|a'b|aa|ab|Ab|ab-|ad|af|az|" +
		"ä|å|æ|ą|ç|č|ch|cs|cz|cote|coté|côte|côté|đ|dz|é|ez|ğ|gz|h|i|I|ı|j|ll|lz|ł|ñ|nz|ö|ø|õ|oz|" +
		"ss|ß|š|ş|sz|t|ü|uz|vb|wa|y|ž|þ|α|Ω|а|Б|е|ё|я|א|ب|क|ก|あ|一|中|人"
	return strings.Split(texts, "|")
}

// Nearest returns the supported collation that best reproduces the order that a database has given to Probe. locale is
// the database's name for it, such as en_US.UTF-8 or en-US-x-icu, and decides among equally good ones.
func Nearest(locale string, sorted []string) string {
	var candidates []string
	name, ok := Canonical(locale)
	if ok {
		candidates = append(candidates, name)
	}
	if IsLinguistic(name) {
		tag, _ := Language(name)
		candidates = append(candidates, tag+ICUSuffix) // some C libraries have the rules of ICU
	}
	candidates = append(candidates, C, "und"+ICUSuffix, "en_US"+libcSuffix)
	best, fewest := "", len(sorted)+1
	for _, candidate := range candidates {
		if n := New(candidate).Misordered(sorted); n < fewest {
			best, fewest = candidate, n
		}
	}
	return best
}
