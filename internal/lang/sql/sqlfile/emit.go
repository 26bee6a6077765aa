package sqlfile

import "slices"

// Emit is the option of a materialized view or a sink that asks for final results.
const Emit = "emit"

func isEmit(o Option) bool { return o.Name() == Emit }

// isFinal reads the option Emit.
func (r *reader) isFinal(options []Option) bool {
	i := slices.IndexFunc(options, isEmit)
	if i < 0 {
		return false
	}
	for _, v := range options[i].Values {
		if v.Text != "final" {
			r.errorf(v.At, "write emit = 'final', or leave the option out", "emit cannot be %q", v.Text)
			return false
		}
	}
	return true
}
