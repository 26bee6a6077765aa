// Package userfuncs tests what happens when a function that a user has passed to the Go API fails, changes or is not
// pure. It has only tests.
package userfuncs
