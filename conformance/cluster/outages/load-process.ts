import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';

/** Returns a function that runs a command of load.mjs in `child`. */
export function commandsOf(child: ChildProcess) {
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async (name: 'create' | 'begin' | 'progress' | 'end', argument?: object) => {
    child.stdin.write(`${JSON.stringify([name, argument])}\n`);
    const { result, error } = JSON.parse((await lines.next()).value ?? '{"error":"the clients have exited"}');
    if (error !== undefined) throw new Error(error);
    return result;
  };
}
