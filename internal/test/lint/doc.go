// Package lint holds, as tests, the rules of this code base that no common linter knows:
//
//   - which package may import which, inside and outside this module (imports_test.go has the table);
//   - map order, the wall clock and random sources have no way into results;
//   - operators, planners, front ends and decoders see no semantics version, and only the upgrade names one;
//   - an if or a switch does not begin with a statement that is not part of its condition;
//   - no marks of unfinished work, addresses of package registries or paths of one machine in any file;
//   - links between the documents lead somewhere.
//
// An exception is a comment at the place, on the same line or the line above, that begins with "order:" (map order) or
// "clock:" (clock or random source) and says why no result depends on it.
package lint
