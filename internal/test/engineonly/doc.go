// Package engineonly tests the migrations of a program that links neither package admin nor the commands. It has only
// tests, which must not import those packages.
package engineonly
