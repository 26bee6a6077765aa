// Package console holds the built files of the web console, which package server serves at /.
//
// The source is in the directory web. The built files are committed, so that building tridentd needs no Node.js;
// the script check verifies that they match the source.
package console

import (
	"embed"
	"io/fs"
)

//go:embed dist
var embedded embed.FS

// Files returns index.html and the directory assets. The page uses only relative URLs, and has no inline
// script or style.
func Files() fs.FS {
	files, err := fs.Sub(embedded, "dist")
	if err != nil {
		panic("console: " + err.Error())
	}
	return files
}
