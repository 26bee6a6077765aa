package file

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/ownoutput"
)

// findOwnOutput sets e.own, once the saved positions are restored. It omits the sinks whose files a path asks for by
// their name, as in out/retries-*, and those that earlier runs have read from.
func (e *Emitter) findOwnOutput(ctx context.Context) {
	own := ownoutput.FromContext(ctx)
	own.Files = own.AllFiles()
	former := e.formerOutput(own)
	e.own.Files = append(slices.DeleteFunc(own.Files, e.asksFor), former...)
	for _, name := range slices.Sorted(maps.Keys(e.begun)) {
		read, isOwn := e.own.FilesWith(resolve(e.dir, name))
		if !isOwn || !e.source.matches(name) {
			continue
		}
		e.log.Warn(ownoutput.LoopWarning, "path", name,
			"remedy", "change the paths to exclude the files "+read.Prefix+"-*, or name them so if the loop is intended")
		e.own.Files = slices.DeleteFunc(e.own.Files, func(f ownoutput.Files) bool { return f == read })
	}
}

func (e *Emitter) asksFor(f ownoutput.Files) bool {
	return slices.ContainsFunc(e.source.globs, func(glob string) bool {
		return strings.HasPrefix(filepath.Base(glob), f.Prefix+"-") && !isDataDirectory(e.source.tree, e.dir, glob)
	})
}

// formerOutput returns the files of removed or redirected sinks, if the source has so far read only other files.
// Otherwise they are its input, which another pipeline of the same name may write.
func (e *Emitter) formerOutput(own ownoutput.Set) []ownoutput.Files {
	if own.Pipeline == "" || len(e.begun) == 0 {
		return nil
	}
	files, _ := expand(e.source.tree, e.dir, e.source.globs, func(name string) bool { return e.begun[name] }) // the next listing reports it
	var paths []string
	for _, f := range files {
		paths = append(paths, f.path)
	}
	former := ownoutput.Set{Files: slices.DeleteFunc(own.FormerAmong(paths), e.asksFor)}
	for _, name := range slices.Sorted(maps.Keys(e.begun)) {
		if _, isRead := former.FilesWith(resolve(e.dir, name)); isRead {
			return nil
		}
	}
	for _, f := range former.Files {
		e.log.Warn(ownoutput.FormerWarning, "dir", f.Dir,
			"remedy", "move the files "+f.Prefix+"-* away, or name them so in the paths to read them")
	}
	return former.Files
}

// withoutOwnOutput removes the files of e.own.
func (e *Emitter) withoutOwnOutput(files []found) []found {
	return slices.DeleteFunc(files, func(f found) bool {
		_, isOwn := e.own.FilesWith(f.path)
		return isOwn
	})
}
