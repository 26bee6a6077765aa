// Package definition keeps the description of a pipeline that a store holds, and decides whether and how a plan can
// continue that store: which changes are compatible, and which corrections affect its rows.
package definition
