/** Turns pages of JSON rows into the text of a file. */
import { appendFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { csvText, type FileOptions, jsonText, type Pages } from '../files/item-writer.ts';
import { TextFile } from '../files/text-file.ts';
import { openFile } from './disk-file.ts';

/** The five properties that the server appends to every item. */
const SYSTEM_PROPERTIES = /(?:,"_(?:rid|self|etag|attachments|ts)":(?:"(?:[^"\\]|\\.)*"|\d+)){5}\}$/;

/** Works on the text, so that large numbers keep their digits. */
export function withoutSystemProperties(json: string): string {
  // They usually begin with `_rid`, which spares the search through the item.
  const start = Math.max(0, json.lastIndexOf(',"_rid":'));
  if (SYSTEM_PROPERTIES.exec(json.slice(start))?.index === 0) return `${json.slice(0, start)}}`;
  return json.replace(SYSTEM_PROPERTIES, '}');
}

/** Yields the file's text in chunks. CSV goes through a temporary file. */
export async function* formatItems(pages: Pages, options: FileOptions): AsyncGenerator<string> {
  if (options.format !== 'csv') return yield* jsonText(pages, options.format);
  const folder = await mkdtemp(join(tmpdir(), 'orrery-export-'));
  const path = join(folder, 'pages');
  function* lines(): Generator<string> {
    const file = openFile(path);
    try {
      for (const { text } of new TextFile(file).lines()) yield text;
    } finally {
      file.close();
    }
  }
  try {
    await appendFile(path, '');
    yield* csvText(pages, { add: (line) => appendFile(path, line), lines }, options);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
