package ownoutput

import (
	"path/filepath"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/client/buckettree"
)

// Destination is embedded in a built-in target of the Go API. It has no exported members, so it adds nothing to that API.
type Destination struct {
	topic         *Topic
	directory     string
	namesPipeline bool
	database      string
}

// InTopic returns the destination of a Kafka sink.
func InTopic(t Topic) Destination { return Destination{topic: &t} }

// InDir returns the destination of a file sink.
func InDir(dir string) Destination { return Destination{directory: pathOf(dir)} }

// InSharedDir is InDir for a sink whose files have the name of the pipeline before that of the sink.
func InSharedDir(dir string) Destination {
	return Destination{directory: pathOf(dir), namesPipeline: true}
}

// pathOf returns the path under which a source sees a directory, which may be the URL of a bucket.
func pathOf(dir string) string {
	if bucket.IsURL(dir) {
		return buckettree.PathOf(dir)
	}
	return dir
}

// InDatabase returns the destination of a table in a SQLite file. The path is empty for any other database.
func InDatabase(path string) Destination { return Destination{database: path} }

func (d Destination) ownDestination() Destination { return d }

// Add adds the output of a sink, if its target is or embeds a Destination.
func (s *Set) Add(pipeline, sink string, target any) {
	embeds, ok := target.(interface{ ownDestination() Destination })
	if !ok {
		return
	}
	switch d := embeds.ownDestination(); {
	case d.topic != nil:
		t := *d.topic
		t.Sink = sink
		s.Topics = append(s.Topics, t)
	case d.database != "":
		s.Files = append(s.Files, Files{Dir: filepath.Dir(d.database), Prefix: filepath.Base(d.database), isDatabase: true})
	case d.namesPipeline:
		s.Files = append(s.Files, Files{Dir: d.directory, Prefix: pipeline + "." + sink})
	case d.directory != "":
		s.Files = append(s.Files, Files{Dir: d.directory, Prefix: sink, pipeline: pipeline})
	}
}
