package sinkport

// Noter is a sink that needs the store to keep a note about its destination between runs.
type Noter interface {
	// RestoreNote passes the last saved note, before the first claim. hasOutput is false if the destination need not have
	// any earlier output, as in a reset.
	RestoreNote(note []byte, hasOutput bool) error
	// ConsultNote passes the note of any sink that the pipeline has or has had, before the first claim. That sink may have
	// written to the same destination, as before a rename.
	ConsultNote(note []byte) error
	// SaveNote calls save if the note has changed. It is called before and after each commit, and does no other I/O.
	SaveNote(save func(note []byte) error) error
}
