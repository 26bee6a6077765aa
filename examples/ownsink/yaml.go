package main

import (
	"path/filepath"
	"sync"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/storesink"
	"github.com/tridentd/tridentd/state"
)

// init adds the connector "bolt" to the sections "sinks" and "states" of pipeline files.
func init() {
	settings := []connector.Setting{{
		Name: "path", Kind: connector.String, Required: true, Example: "path: stock.bolt",
		Doc: "The bbolt file, which is created if necessary. A relative path is relative to the pipeline file.",
	}}
	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name: "bolt", Doc: "Appends each row to a bbolt file, as JSON.", Settings: settings,
		New: func(c connector.Config) (connector.Sink, error) {
			path, err := pathOf(c)
			return declaredLines{Target: new(File).To(), path: path}, err
		},
	})
	connector.States.Register(connector.Entry[connector.State]{
		Name: "bolt", Doc: "Keeps a copy of the state's rows in a bbolt file.", Settings: settings,
		New: func(c connector.Config) (connector.State, error) {
			path, err := pathOf(c)
			return declaredStates{State: new(File).States(), path: path}, err
		},
	})
}

func pathOf(c connector.Config) (string, error) {
	path := c.Get("path")
	if filepath.Ext(path.Text) != ".bolt" {
		return "", path.Errorf("for example path: stock.bolt", "the name of a bbolt file must end in .bolt")
	}
	return path.Text, nil
}

// files maps a path to its *File. bbolt locks a file, so all connectors that name one share it.
var files sync.Map

func fileAt(dir, path string) *File {
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	f, _ := files.LoadOrStore(path, &File{Path: path})
	return f.(*File)
}

// declaredLines is File.To with a path that Open resolves against the directory of the pipeline file.
type declaredLines struct {
	storesink.Target[string]
	path string
}

func (d declaredLines) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	return fileAt(env.Dir, d.path).To().Open(pipeline, name, env)
}

// declaredStates is the same for File.States.
type declaredStates struct {
	storesink.State
	path string
}

func (d declaredStates) Open(pipeline string, schema state.Schema, env emitter.Env) (sink.Table, error) {
	return fileAt(env.Dir, d.path).States().Open(pipeline, schema, env)
}
