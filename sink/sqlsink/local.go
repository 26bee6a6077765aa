package sqlsink

// Local reports whether the database is a file and not a server.
func (c *Config) Local() bool { return c.dialect().Name() == sqlite{}.Name() }

// Local reports whether the database is a file and not a server.
func (t Target[T]) Local() bool { return t.cfg.Local() }
