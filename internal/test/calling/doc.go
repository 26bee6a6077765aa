// Package calling tests engine.Call. It has only tests.
package calling
