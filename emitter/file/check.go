package file

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/client/buckettree"
)

var _ doctor.Checker = Source{}

// Check checks that the files exist and are readable. It does not read their content.
func (s Source) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	objects, err := s.selectObjects()
	if err != nil {
		return []doctor.Finding{doctor.Of("files", err)}
	}
	if objects == nil {
		return checkGlobs(ctx, filetree.Disk, env.Dir, s.globs)
	}
	buckets := buckettree.New(ctx, *objects, 0)
	defer buckets.Close() //nolint:errcheck // nothing was written
	if err := buckets.Refresh(ctx); err != nil {
		return []doctor.Finding{doctor.Of("files "+strings.Join(s.Inputs(), ", "), err)}
	}
	return checkGlobs(ctx, buckets, "", objects.Paths)
}

func checkGlobs(ctx context.Context, tree filetree.Tree, dir string, globs []string) []doctor.Finding {
	var findings []doctor.Finding
	for _, g := range globs {
		if ctx.Err() != nil {
			break
		}
		if err := checkPattern(g); err != nil {
			findings = append(findings, doctor.Of("file "+g, err))
			continue
		}
		findings = append(findings, checkGlob(tree, dir, g))
	}
	return findings
}

func checkGlob(tree filetree.Tree, dir, glob string) doctor.Finding {
	f := doctor.Finding{Subject: "file " + glob, Text: "can be read"}
	files, err := expand(tree, dir, []string{glob}, nil)
	if err != nil {
		return doctor.Of(f.Subject, err)
	}
	if len(files) == 0 {
		f.Level = doctor.Warn
		f.Code = doctor.CodeNoMatch
		f.Text = "no file matches"
		f.Remedy = "correct the pattern; files that come later are read"
		return f
	}
	for _, file := range files {
		err := check(tree, file.path)
		var odd *irregular
		switch {
		case err == nil:
			continue
		case errors.Is(err, fs.ErrNotExist):
			f.Code = batch.CodeFileMissing
			f.Text = "does not exist"
			f.Remedy = "correct the path, or put the file there"
			if near, ok := nearest(file.path); ok && tree == filetree.Disk {
				f.Text += ": did you mean " + near + "?"
			}
		case errors.Is(err, fs.ErrPermission):
			f.Code = batch.CodeUnauthorized
			f.Text = "may not be read"
			f.Remedy = "grant this user permission to read it"
		case errors.As(err, &odd):
			f.Code = batch.CodeConfiguration
			f.Text = "isn't a file that can be read: " + odd.mode.Type().String()
			f.Remedy = "name a regular file, or a pattern for the files in a directory"
		default:
			f.Code = batch.CodeUnavailable
			f.Text = cause(err)
			f.Remedy = "check the disk that it is stored on"
		}
		f.Level = doctor.Error
		if len(files) > 1 || strings.ContainsAny(glob, meta) {
			f.Text = file.name + " " + f.Text
		}
		return f
	}
	if !files[0].named {
		f.Text = fmt.Sprintf("%d files, all can be read", len(files))
		if len(files) == 1 {
			f.Text = "1 file, can be read"
		}
	}
	return f
}

func cause(err error) string {
	if pe, ok := errors.AsType[*fs.PathError](err); ok {
		return pe.Err.Error()
	}
	return err.Error()
}
