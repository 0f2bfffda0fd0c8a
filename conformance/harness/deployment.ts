/** The few places where a suite differs between `orrery start` and a cluster. */
import { describe, test } from 'vitest';

const IS_CLUSTER = process.env.TEST_CLUSTER_LOG !== undefined;

/** `test` and `describe` for what concerns one machine by nature. A run on clusters skips them. */
export function oneMachine(_reason: string) {
  return IS_CLUSTER ? { test: test.skip, describe: describe.skip } : { test, describe };
}

/** Cases that differ only in `--isolation` or `--workers`. A cluster has one form, so it runs the first. */
export function processLayouts<T>(...cases: T[]): T[] {
  return IS_CLUSTER ? cases.slice(0, 1) : cases;
}

export { IS_CLUSTER };
