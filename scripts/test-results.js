import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';

const LINES_OF_A_MESSAGE = 14;
const FRAMES = 3;

/**
 * @typedef {{ title: string, lines: string[] }} Failure
 * @typedef {object} FileResult
 * @property {string} [project] absent, like `path`, for errors that belong to no file
 * @property {string} [path] from the folder in which Vitest runs
 * @property {number} seconds
 * @property {number} passed
 * @property {string[]} skipped
 * @property {Failure[]} failures
 */

/** @param {string} title @param {{ message: string, diff?: string, stack?: string }} error @returns {Failure} */
function failureOf(title, { message = '', diff = '', stack = '' }) {
  const frames = stack.split('\n').filter((line) => /^\s+at (?!.*node_modules.@vitest).*:\d+/.test(line));
  const differences = diff.split('\n').filter((line) => /^[+-] /.test(line));
  const lines = [
    ...[...message.split('\n'), ...differences].slice(0, LINES_OF_A_MESSAGE),
    ...frames.slice(0, FRAMES),
  ];
  return { title, lines: lines.map((line) => line.trim().slice(0, 300)) };
}

/** @param {import('vitest/node').TestModule} module @returns {FileResult} */
function resultOf(module) {
  const tests = (state) => [...module.children.allTests(state)];
  const { duration, collectDuration } = module.diagnostic();
  return {
    project: module.project.name,
    path: relative('.', module.moduleId).replaceAll('\\', '/'),
    seconds: (duration + collectDuration) / 1000,
    passed: tests('passed').length,
    // Vitest also counts a test as skipped if a pattern of names leaves it out.
    skipped: module.project.globalConfig.testNamePattern
      ? []
      : tests('skipped').map(({ fullName }) => fullName),
    failures: [
      ...[module, ...module.children.allSuites()].flatMap((suite) =>
        suite.errors().map((error) => failureOf(suite.fullName ?? 'outside its tests', error)),
      ),
      ...tests('failed').map((test) => failureOf(test.fullName, test.result().errors[0])),
    ],
  };
}

/** A Vitest reporter for `run-tests.js`. It appends a line of JSON for each test file to TEST_RESULTS. */
export class TestResults {
  /**
   * @param {readonly import('vitest/node').TestModule[]} modules
   * @param {readonly { message: string, stack?: string }[]} unhandledErrors
   */
  onTestRunEnd(modules, unhandledErrors) {
    const path = process.env.TEST_RESULTS;
    if (path === undefined) return;
    const failures = unhandledErrors.map((error) => failureOf('an unhandled error', error));
    const results = [...modules.map(resultOf), { seconds: 0, passed: 0, skipped: [], failures }];
    appendFileSync(path, results.map((result) => `${JSON.stringify(result)}\n`).join(''));
  }
}
