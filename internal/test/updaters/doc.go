// Package updaters tests engine.UpdateByKey and engine.UpdateInTimeOrder. It has only tests.
package updaters
