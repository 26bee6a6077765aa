package decl

import "github.com/tridentd/tridentd/internal/lang/setting"

func loadField() *setting.Field {
	return &setting.Field{
		Name: "load", Kind: setting.Enum, Enum: []string{"first", "alongside"},
		Default: "`first` for Kafka and files if they feed a table whose current rows are looked up",
		Doc: "With `first`, the other sources wait until this one has reached the end that it had when the pipeline " +
			"first started. With `alongside` they do not, so a lookup can miss rows that have long existed.",
	}
}

// LoadsIfLookedUp reports whether the source is loaded first if the current rows of its table are looked up. It must
// have an end, and must not wait for other sources to complete its transactions.
func (s *Source) LoadsIfLookedUp() bool {
	hasEnd := s.ReadsTopics() || s.ReadsFiles()
	followsTransactions := s.Decode.Changes != nil && s.Decode.Settings.Has("transactions")
	return hasEnd && !s.alongside && !followsTransactions
}

// LoadsFirst reports whether the other sources wait until this one has been read.
func (s *Source) LoadsFirst() bool { return s.Load || s.LoadImplied }
