// Package quiet turns off the process-wide loggers of client libraries, which would write plain text into a structured
// log. A client package registers its library here, so that a main function can silence it without linking it.
package quiet

var silencers []func()

// Register adds a function that silences a library. Call it from an init function.
func Register(silence func()) { silencers = append(silencers, silence) }

// Libraries silences every registered library. Only a main function may call it, because the process owns that choice.
func Libraries() {
	for _, silence := range silencers {
		silence()
	}
}
