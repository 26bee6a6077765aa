package plan

// Script is the statements of a file in SQL that determine what it computes. The store keeps it, so that a process with a
// later file can run this version while it fills its own. It has no settings, options or comments, which may hold secrets.
type Script []ScriptPart

// ScriptPart is a piece of a Script.
type ScriptPart struct {
	Text string `json:"text"`
	// OptionsOf is set if a list of options follows Text. It has the first words of that list's statement.
	OptionsOf string `json:"options_of,omitempty"`
}

// Versions relates a plan to other versions of its file. It is zero unless the pipeline is in SQL, and has no cluster.
type Versions struct {
	// Script returns the script of the plan's own file. It may return nil.
	Script func() Script
	// Compile compiles another script with the settings and options of the plan's own file.
	Compile func(Script) (*Plan, error)
}

// Script returns the plan's script, or nil.
func (p *Plan) Script() Script {
	if p.Versions.Script == nil {
		return nil
	}
	return p.Versions.Script()
}
