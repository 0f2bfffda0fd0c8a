// For `node --import`. Damages a store's tables at the worst moment: after the store has verified them, and
// before LevelDB reads them. A test asks for that once, with a file beside the store: `store.HARM`.
import { existsSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';

/** Sets the first byte of a table's first key, which is 0 in a region's store, to 0xFE. */
function raiseFirstKey(table) {
  const content = readFileSync(table);
  // The first zero counts the bytes that the key shares. Snappy stores the start of a block as it is.
  content[content.indexOf(0, content.indexOf(0) + 1)] = 0xfe;
  writeFileSync(table, content, { flag: 'r+' });
}

/** Before each call of LevelDB's `method`, harms the tables if a test has asked for it and `isDue` holds. */
function before(method, name, harm, isDue = () => true) {
  const original = ClassicLevel.prototype[method];
  ClassicLevel.prototype[method] = function (...args) {
    const request = `${this.location}.${name}`;
    if (existsSync(request) && isDue(...args)) {
      rmSync(request);
      for (const file of readdirSync(this.location))
        if (file.endsWith('.ldb')) harm(join(this.location, file));
    }
    return original.apply(this, args);
  };
}

// A mapped page that is gone raises SIGBUS, as an unreadable sector does.
before('getSync', 'truncate', (table) => truncateSync(table, 0));

// A compaction aborts on a key that sorts before its predecessor.
before('compactRange', 'misorder', raiseFirstKey, (from, to) => Buffer.compare(from, to) < 0);
