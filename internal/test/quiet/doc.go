// Package quiet tests what pipelines do when input stops, cannot be read, or piles up. It has only tests.
package quiet
