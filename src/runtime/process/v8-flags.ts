import { setFlagsFromString } from 'node:v8';

/** The current setting of each changed flag, by V8's default. `cli/code-cache.cts` reads it. */
const changed = new Map<string, string>();
const CHANGED_FLAGS = Symbol.for('orrery.changedV8Flags');

/** Sets a flag of the running V8. `usual` is the flag with its default value. */
export function changeV8Flag({ flag, usual }: { readonly flag: string; readonly usual: string }): void {
  setFlagsFromString(flag);
  Object.assign(globalThis, { [CHANGED_FLAGS]: changed.set(usual, flag) });
}
