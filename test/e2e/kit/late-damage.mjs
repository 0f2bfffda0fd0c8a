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

function harmTables({ location }, harm) {
  for (const file of readdirSync(location)) if (file.endsWith('.ldb')) harm(join(location, file));
}

const HARMS = {
  // A mapped page that is gone raises SIGBUS, as an unreadable sector does.
  truncate: (level) => harmTables(level, (table) => truncateSync(table, 0)),
  // A compaction aborts on a key that sorts before its predecessor. LevelDB may start one after any lookup.
  async misorder(level) {
    const [from, to, options] = [Buffer.of(0), Buffer.of(1), { keyEncoding: 'buffer' }];
    // No record has these keys. Their tombstones make the compaction rewrite every table.
    for (const key of [from, to]) await level.del(key, options);
    harmTables(level, raiseFirstKey);
    await level.compactRange(from, to, options);
  },
};

// A spy on the public method that the store calls right after it has verified a lookup's blocks.
const { getSync } = ClassicLevel.prototype;
ClassicLevel.prototype.getSync = function (...args) {
  for (const [name, harm] of Object.entries(HARMS)) {
    const request = `${this.location}.${name}`;
    if (!existsSync(request)) continue;
    rmSync(request);
    void harm(this);
  }
  return getSync.apply(this, args);
};
