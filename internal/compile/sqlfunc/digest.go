package sqlfunc

import (
	"crypto/sha256"
	"fmt"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Digest returns a uuid that identifies a list of one or more values, which may be null. It depends on no setting.
// Destinations store it as a key, so it must never change.
func Digest(values ...*scalar.Expr) Value {
	return Value{X: digest.node(values...), Type: UUID}
}

var digest = helper("digest(any) uuid", withNulls(func(values list) (string, error) {
	var encoded []byte
	for _, v := range values {
		encoded = value.AppendKey(encoded, v)
	}
	sum := sha256.Sum256(encoded)
	sum[6] = sum[6]&0x0f | 0x80 // version 8 of RFC 9562
	sum[8] = sum[8]&0x3f | 0x80 // its variant
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16]), nil
}))
