import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';

const LINES_OF_AN_ERROR = 8;

/** @param {string} place @param {{ message: string, stack?: string }} error */
function describeFailure(place, { message, stack = '' }) {
  const frames = stack.split('\n').filter((line) => /^\s+at (?!.*node_modules.@vitest)/.test(line));
  const lines = [...message.split('\n').slice(0, LINES_OF_AN_ERROR - 3), ...frames];
  const indented = lines.slice(0, LINES_OF_AN_ERROR).map((line) => `    ${line.trim().slice(0, 300)}\n`);
  return `  ${place}\n${indented.join('')}`;
}

/**
 * A Vitest reporter that appends each failure to the file that TEST_FAILURES names. `run-tests.js` prints that
 * file last, so the end of a long log says what failed.
 */
export class FailedTests {
  /**
   * @param {readonly import('vitest/node').TestModule[]} modules
   * @param {readonly { message: string, stack?: string }[]} unhandledErrors
   */
  onTestRunEnd(modules, unhandledErrors) {
    const path = process.env.TEST_FAILURES;
    if (path === undefined) return;
    const failures = unhandledErrors.map((error) => describeFailure('Unhandled error', error));
    for (const module of modules) {
      const file = `${module.project.name} ${relative('.', module.moduleId)}`;
      for (const suite of [module, ...module.children.allSuites()])
        failures.push(...suite.errors().map((error) => describeFailure(file, error)));
      for (const test of module.children.allTests('failed'))
        failures.push(describeFailure(`${file} > ${test.fullName}`, test.result().errors[0]));
    }
    appendFileSync(path, failures.join(''));
  }
}
