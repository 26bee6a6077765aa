package platform

// FileID is equal for the hard links to one file. Another file may get it once they are all removed.
type FileID struct{ device, inode uint64 }
