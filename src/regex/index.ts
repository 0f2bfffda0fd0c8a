/**
 * Regular expressions and substring search at a bounded cost, for every query language.
 *
 * Any client can send a PCRE pattern, and queries share one thread with every other request. JavaScript's own
 * engine backtracks and cannot be interrupted: `(a+)+$` on forty characters would stop the server. So this
 * module parses a pattern into a tree (`pattern-tree.ts`), and compiles that for one of three matchers:
 * - `re2js`, a port of RE2 that the comments call "the library", takes linear time but cannot pause. It runs
 *   the searches whose worst case is short. `library-pattern.ts` prints the tree in its syntax.
 * - `nfa-search.ts` runs longer searches for the same patterns on a lazy DFA and an NFA, and yields as it
 *   goes. It must find the same matches as the library.
 * - `backtracking-matcher.ts` runs the patterns that no finite automaton can match, such as those with
 *   lookaheads or back-references. It yields too, and fails once it has used up a budget of steps.
 *
 * In all three, the library decides which characters a class such as `\w` contains.
 *
 * SQL drives the matchers' generators (`Steps`) itself. The other languages use `compiled-pattern.ts`, which
 * limits their steps. `substring-search.ts` is an `indexOf` that yields.
 *
 * Rejected:
 * - A worker thread for long searches: expressions, filters and index scans are synchronous, each long text
 *   would be copied, and a time limit would make answers depend on the machine's load.
 * - Backtracking for all long searches: it would refuse some that a DFA answers in one pass.
 * - Stepping the library's own automata: they are private, so any release may change them.
 * - JavaScript's engine with a list of dangerous patterns: no such list is complete. V8's linear engine is
 *   experimental, and cannot pause either.
 *
 * Read `regex.ts` first, then `nfa-search.ts`.
 */

export { type CompiledPattern, compilePattern } from './compiled-pattern.ts';
export {
  areAllShort,
  checkCost,
  compileRegex,
  effortOf,
  groupCountOf,
  isAutomaton,
  isShort,
  type Regex,
  searchFor,
} from './regex.ts';
export { lastPlaceSteps, placeSteps, searchEffort } from './substring-search.ts';
