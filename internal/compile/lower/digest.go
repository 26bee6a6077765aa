package lower

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"strconv"
)

// digest identifies something by what it computes. Digests name states, so a change to what they cover is a change of
// the stored format.
type digest string

// digestOf hashes the JSON of some values.
func digestOf(parts ...any) digest {
	sum := sha256.Sum256(appendList(make([]byte, 0, 128), parts))
	return digest(hex.EncodeToString(sum[:16]))
}

func appendList(b []byte, parts []any) []byte {
	if parts == nil {
		return append(b, "null"...)
	}
	b = append(b, '[')
	for i, part := range parts {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendJSON(b, part)
	}
	return append(b, ']')
}

// appendJSON appends what json.Marshal returns. Each column of each join has a digest, so the usual parts do without
// reflection.
func appendJSON(b []byte, part any) []byte {
	switch v := part.(type) {
	case []any:
		return appendList(b, v)
	case int:
		return strconv.AppendInt(b, int64(v), 10)
	case digest:
		return appendQuoted(b, string(v))
	case string:
		if !needsEscapes(v) {
			return appendQuoted(b, v)
		}
	}
	text, err := json.Marshal(part)
	if err != nil {
		panic(err) // the parts hold only strings and numbers
	}
	return append(b, text...)
}

func appendQuoted(b []byte, text string) []byte {
	b = append(b, '"')
	b = append(b, text...)
	return append(b, '"')
}

func needsEscapes(text string) bool {
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			return true
		}
	}
	return false
}
