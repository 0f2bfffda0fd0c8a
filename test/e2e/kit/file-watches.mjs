import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

/** Later watches of the files that match `pattern` report nothing, as when a disk decays. */
export function hideFileWatches(pattern) {
  const { watch } = fs;
  fs.watch = (path, ...rest) =>
    pattern.test(path) ? watch(path, { persistent: false }) : watch(path, ...rest);
  syncBuiltinESMExports();
}
