package sqlstate

// Local reports whether the database is a file and not a server.
func (s Store) Local() bool { return s.cfg.Local() }
