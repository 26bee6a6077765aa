package filesink

import "github.com/tridentd/tridentd/bucket"

// Local reports whether the files are in a directory and not in a bucket.
func (t Target[T]) Local() bool { return !bucket.IsURL(t.dir) }
