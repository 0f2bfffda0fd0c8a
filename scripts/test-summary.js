// The last lines of `run-tests.js`.

const SLOWEST_FILES = 12;
const SKIPPED_LISTED = 8;
const LOG_LINES = 40;

/**
 * @typedef {object} StageResult
 * @property {string} command what a user types to run the stage
 * @property {string} [vitest] what a user types before the arguments for Vitest, if the stage runs it
 * @property {boolean} isPassed
 * @property {string} log all that the stage printed
 * @property {import('./test-results.js').FileResult[]} files
 */

const indented = (lines, depth) => lines.map((line) => `${' '.repeat(depth)}${line}`);

/** @param {StageResult} stage */
function failuresOf({ command, vitest, isPassed, log, files }) {
  const failed = files.filter(({ failures }) => failures.length > 0);
  // The linter, the compiler, the simulator and a crashed test runner report only in their output.
  if (!isPassed && failed.length === 0)
    return [
      `FAILED ${command}`,
      ...indented(log.trim().split('\n').slice(-LOG_LINES), 4),
      `  Repeat: ${command}`,
    ];
  return failed.flatMap(({ project, path, failures }) => [
    `FAILED ${path ?? command}`,
    ...failures.flatMap(({ title, lines }) => [`  ${title}`, ...indented(lines, 4)]),
    // The whole file, because a test may depend on the state that earlier tests of its file leave.
    `  Repeat: ${path === undefined || vitest === undefined ? command : `${vitest} --project ${project} ${path}`}`,
  ]);
}

/** @param {import('./test-results.js').FileResult[]} files */
function slowestOf(files) {
  return files
    .filter(({ path }) => path !== undefined)
    .sort((a, b) => b.seconds - a.seconds)
    .slice(0, SLOWEST_FILES)
    .map(({ path, seconds }) => `${seconds.toFixed(1).padStart(8)} s  ${path}`);
}

/**
 * The skipped tests, the slowest files of a run that exceeded its budget, the totals, and last the failures.
 *
 * @param {StageResult[]} stages
 * @param {{ seconds: number, budgetSeconds: number }} time
 * @returns {string[]}
 */
export function summaryOf(stages, { seconds, budgetSeconds }) {
  const files = stages.flatMap((stage) => stage.files);
  // Vitest also counts a test as skipped if a failed hook kept it from running.
  const skipped = files.flatMap((file) => (file.failures.length === 0 ? file.skipped : []));
  const lines = skipped.slice(0, SKIPPED_LISTED).map((name) => `Skipped on this machine: ${name}`);
  if (skipped.length > SKIPPED_LISTED) lines.push(`Skipped: ${skipped.length - SKIPPED_LISTED} more tests`);

  const time = `The run took ${Math.round(seconds)} s, and its budget is ${budgetSeconds} s.`;
  if (seconds <= budgetSeconds) lines.push(time);
  else lines.push(`${time} The slowest files:`, ...slowestOf(files));

  const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
  const failedIn = (stage) =>
    sum(stage.files.map(({ failures }) => failures.length)) || Number(!stage.isPassed);
  const [passed, failed] = [sum(files.map((file) => file.passed)), sum(stages.map(failedIn))];
  lines.push(`${passed} passed, ${failed} failed, ${skipped.length} skipped`);
  return [...lines, ...stages.flatMap(failuresOf)];
}
