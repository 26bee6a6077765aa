// Package runaway keeps one view from stopping the others (ADR 0053).
//
// A [Guard] finds the operator that runs away in a batch or a fill. A [Set] has the suspended operators and all that
// follow them, which batches skip. The state [State] lists their states, so that each snapshot says what it lacks.
package runaway
