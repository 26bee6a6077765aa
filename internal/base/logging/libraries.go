package logging

// Some client libraries have a process-wide logger, which would write plain text into a structured log. A client package
// registers its library here, so that a main function can silence it without linking it.

var silencers []func()

// RegisterLibrary adds a function that silences a library. Call it from an init function.
func RegisterLibrary(silence func()) { silencers = append(silencers, silence) }

// SilenceLibraries silences every registered library. Only a main function may call it, because the process owns that choice.
func SilenceLibraries() {
	for _, silence := range silencers {
		silence()
	}
}
