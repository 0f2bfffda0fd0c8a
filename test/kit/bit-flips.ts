import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Paths of a store's run files. */
export function runFilesIn(directory: string): string[] {
  const names = readdirSync(directory).filter((name) => name.endsWith('.run'));
  return names.sort().map((name) => join(directory, name));
}

/** Flips one bit in place, so that a process which has the file open sees it. */
export function flipBit(path: string, offset: number, bit = 2): void {
  const content = readFileSync(path);
  content.writeUInt8(content.readUInt8(offset) ^ (1 << bit), offset);
  writeFileSync(path, content, { flag: 'r+' });
}

/** Flips a bit at the start of every occurrence of `text` in a store's files; there must be one. */
export function flipInStore(directory: string, text: string): void {
  let flips = 0;
  for (const path of runFilesIn(directory)) {
    const content = readFileSync(path);
    for (let at = content.indexOf(text); at >= 0; at = content.indexOf(text, at + 1)) {
      flipBit(path, at);
      flips += 1;
    }
  }
  if (flips === 0) throw new Error(`no file holds ${text}`);
}
