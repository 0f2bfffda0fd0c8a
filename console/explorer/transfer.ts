/** Uploads and downloads of items. */

import { type Item, isItem, parseItem, parseJson, withoutSystemProperties } from '../api/json.ts';
import { ask } from '../ui/dialog.tsx';
import { formatBytes, formatCount } from '../ui/format.ts';
import type { Report } from '../ui/tasks.tsx';
import type { ItemSource } from './item-source.ts';

/** The whole file is held in the browser's memory. */
const BYTES_MAX = 200_000_000;

function parseLines(text: string): Item[] {
  return text.split('\n').flatMap((line, index) => {
    try {
      return line.trim() === '' ? [] : [parseItem(line)];
    } catch (error) {
      throw new Error(`Line ${index + 1}: ${(error as Error).message}`);
    }
  });
}

async function readItems(file: File): Promise<Item[]> {
  if (file.size > BYTES_MAX) throw new Error(`Use "orrery import" for more than ${formatBytes(BYTES_MAX)}.`);
  const text = await file.text();
  const isJsonLines = /^\s*\{.*\}\s*\n\s*\{/.test(text);
  const values = isJsonLines ? parseLines(text) : [parseJson(text)].flat();
  const invalid = values.findIndex((value) => !isItem(value));
  if (invalid >= 0) throw new Error(`Item ${invalid + 1} is not a JSON object. Nothing was uploaded.`);
  return values as Item[];
}

export function askToUpload(source: ItemSource, file: File): void {
  ask({
    title: `Upload ${file.name}?`,
    text: 'Items with the same id and partition key are replaced.',
    action: 'Upload',
    async run(_values, report) {
      const items = await readItems(file);
      for (const [index, item] of items.entries()) {
        report(`${index} of ${items.length}`);
        await source.upsert(item).catch(({ message }: Error) => {
          throw new Error(`Uploaded ${index} of ${items.length}; the next item failed: ${message}`);
        });
      }
    },
  });
}

/** Saves all matching items as JSON Lines. */
export async function download(source: ItemSource, filter: string, report: Report): Promise<void> {
  let file = new Blob();
  let count = 0;
  let continuation: string | undefined;
  do {
    const page = await source.list(filter, continuation, 1000);
    file = new Blob([file, ...page.rows.map((row) => `${JSON.stringify(withoutSystemProperties(row))}\n`)]);
    if (file.size > BYTES_MAX)
      throw new Error(`Use "orrery export" for more than ${formatBytes(BYTES_MAX)}.`);
    count += page.rows.length;
    report(formatCount(count, 'item'));
    continuation = page.continuation;
  } while (continuation);
  const href = URL.createObjectURL(file);
  Object.assign(document.createElement('a'), { href, download: `${source.scope.container}.jsonl` }).click();
  URL.revokeObjectURL(href);
}
