package decl

import (
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// OwnOutput returns what the pipeline writes. Before Connect, it has only the files.
func (d *Declaration) OwnOutput() (own ownoutput.Set) {
	add := func(s *Sink, inDir func(string) ownoutput.Destination) {
		destination := connectors.TopicOf(s.Target)
		switch s.Connector {
		case "sqlite":
			destination = d.sqliteFile(s.Settings)
		case "file":
			destination = inDir(pathIn(d.Dir, s.Settings.Get("dir").Str()))
		}
		own.Add(d.Name, relname.Escape(s.Name), destination)
	}
	for _, s := range d.Sinks {
		add(s, ownoutput.InDir)
	}
	if d.Dead != nil {
		add(d.Dead.Sink, ownoutput.InSharedDir)
	}
	for _, s := range d.ExternalStates {
		if s.Settings != nil && s.Settings.Field.Name == "sqlite" {
			own.Add(d.Name, s.Name, d.sqliteFile(s.Settings))
		}
	}
	return own
}

func (d *Declaration) sqliteFile(settings *setting.Node) ownoutput.Destination {
	return ownoutput.InDatabase(pathIn(d.Dir, settings.Get("path").Str()))
}

// withoutOwnOutput removes the samples of the pipeline's own files, unless the source reads nothing else.
func (d *Declaration) withoutOwnOutput(samples []file.Sample, dir string) []file.Sample {
	own := ownoutput.Set{Files: d.OwnOutput().AllFiles()}
	others := slices.DeleteFunc(slices.Clone(samples), func(s file.Sample) bool {
		_, isOwn := own.FilesWith(pathIn(dir, s.Name))
		return isOwn
	})
	if len(others) == 0 {
		return samples
	}
	return others
}

func pathIn(dir, path string) string {
	if filepath.IsAbs(path) || bucket.IsURL(path) {
		return path
	}
	return filepath.Join(dir, path)
}
