package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// These functions recognize single nodes of the expressions that this package builds.

// ChecksOverflow reports whether a node makes an aggregate of floats fail if it has overflowed.
func ChecksOverflow(n *scalar.Expr) bool { return n.Func == checkedTotal.scalar }

// ChecksZeroEscape reports whether a node is the result of WithoutZero.
func ChecksZeroEscape(n *scalar.Expr) bool { return n.Func == withoutZero.scalar }

// StoresScale reports whether a node is the result of AppendScale.
func StoresScale(n *scalar.Expr) bool { return n.Func == appendScale.scalar }

// TestsTimeField reports whether a node tests a value for null that only an infinite time can make null.
func TestsTimeField(n *scalar.Expr) bool {
	return n.Op == scalar.NotNull && !n.Args[0].Type.Nullable && hasField(n.Args[0])
}

// FollowsICU reports whether a node applies the case rules or the character classes of ICU or of pg_unicode_fast.
func FollowsICU(n *scalar.Expr) bool {
	isCall := func(f *function) bool { return n.Func == f.scalar }
	hasClasses := n.Op == scalar.Apply && (n.Name == icuRegex || n.Name == unicodeFastRegex)
	return hasClasses || slices.ContainsFunc([]*function{icuLower, icuUpper, icuInitcap, icuFolded}, isCall)
}
