import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Paths of a store's table files, oldest first. */
export function tablesIn(directory: string): string[] {
  const names = readdirSync(directory).filter((name) => name.endsWith('.ldb'));
  return names.sort().map((name) => join(directory, name));
}

/** Flips one bit in place, so that a process which has the file mapped sees it. */
export function flipBit(path: string, offset: number, bit = 2): void {
  const content = readFileSync(path);
  content.writeUInt8(content.readUInt8(offset) ^ (1 << bit), offset);
  writeFileSync(path, content, { flag: 'r+' });
}

/** Flips a bit at the start of every occurrence of `text` in a store's tables; there must be one. */
export function flipInTables(directory: string, text: string): void {
  let flips = 0;
  for (const path of tablesIn(directory)) {
    const content = readFileSync(path);
    for (let at = content.indexOf(text); at >= 0; at = content.indexOf(text, at + 1)) {
      flipBit(path, at);
      flips += 1;
    }
  }
  if (flips === 0) throw new Error(`no table holds ${text}`);
}
