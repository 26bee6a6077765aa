package plantext

import (
	"regexp"
	"strconv"
)

// UnnamedJoin is the name of the state of an interval join in Go to which the program has given no name:
//
//	KIND_STEP.join
type UnnamedJoin struct {
	Kind string // such as "left_join"
	Step int    // counts the steps of the program, in the order of their declaration
}

var unnamedJoin = regexp.MustCompile(`^((?:left_|right_|full_|anti_)?join)_(\d+)\.join$`)

// ParseUnnamedJoin decodes the name of a state in a store of 250828ac or an earlier release, which has no other record
// of these parts. A user can choose a name of the same form.
func ParseUnnamedJoin(state string) (_ UnnamedJoin, ok bool) {
	match := unnamedJoin.FindStringSubmatch(state)
	if match == nil {
		return UnnamedJoin{}, false
	}
	step, err := strconv.Atoi(match[2])
	return UnnamedJoin{Kind: match[1], Step: step}, err == nil
}
