package plan

// Limiter implements the step limit within one task and batch. It counts the rows of each key that have passed.
type Limiter struct {
	// Rows is how many rows of each key may pass.
	Rows   int64
	passed map[string]int64
}

// Reset begins a batch.
func (l *Limiter) Reset() { clear(l.passed) }

// Full reports whether no more rows of a key may pass.
func (l *Limiter) Full(key []byte) bool { return l.passed[string(key)] >= l.Rows }

// Note counts a row that has passed.
func (l *Limiter) Note(key []byte) {
	if l.passed == nil {
		l.passed = map[string]int64{}
	}
	l.passed[string(key)]++
}

// Take reports whether another row of a key may pass, and counts it if so.
func (l *Limiter) Take(key []byte) bool {
	if l.Full(key) {
		return false
	}
	l.Note(key)
	return true
}
