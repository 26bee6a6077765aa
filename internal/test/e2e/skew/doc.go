// Package skew tests from end to end that status names a hot key: for each keyed operator in all languages, for whom, and
// for how long.
package skew
