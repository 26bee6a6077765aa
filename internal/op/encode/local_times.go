package encode

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
)

// appendText is appendKeyText for a value that may have local times.
func appendText(dst []byte, v value.Value, isLocal bool) []byte {
	if isLocal && v.Kind() != value.Bytes {
		return timefmt.AppendLocalText(dst, v)
	}
	return appendKeyText(dst, v)
}

// appendKey is appendKeyText for a key that may have local times. local is catalog.Sink.LocalKey.
func appendKey(dst []byte, key value.Value, local []string) []byte {
	if local == nil || key.Kind() != value.Object {
		return appendText(dst, key, local != nil)
	}
	dst = append(dst, '{')
	for pairs, i := key.Pairs(), 0; i < len(pairs); i += 2 {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(value.AppendJSON(dst, pairs[i]), ':')
		if slices.Contains(local, pairs[i].Str()) {
			dst = timefmt.AppendLocalJSON(dst, pairs[i+1])
		} else {
			dst = value.AppendJSON(dst, pairs[i+1])
		}
	}
	return append(dst, '}')
}
