// Package updaters tests engine.UpdateByKey. It has only tests.
package updaters
