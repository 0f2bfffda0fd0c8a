/** Uploads a file of items in bulk. */
import { sleep } from '../api/http.ts';
import { splitValues } from '../api/json-text.ts';
import { ask } from '../ui/dialog.tsx';
import { formatBytes, formatNumber } from '../ui/format.ts';
import type { Report } from '../ui/tasks.tsx';
import { firstFitting, type ItemSource } from './item-source.ts';

/** The whole file is held in the browser's memory. */
export const FILE_BYTES_MAX = 200_000_000;
const BATCH = { items: 100, characters: 400_000 };
const THROTTLED_ATTEMPTS_MAX = 30;
/** Checking this many items takes a few frames, after which the page gets a turn. */
const CHECKED_AT_ONCE = 5000;

async function readItems(source: ItemSource, file: File, report: Report): Promise<string[]> {
  if (file.size > FILE_BYTES_MAX)
    throw new Error(`Use "orrery import" for more than ${formatBytes(FILE_BYTES_MAX)}.`);
  const texts = splitValues(await file.text());
  for (const [index, text] of texts.entries()) {
    if (index % CHECKED_AT_ONCE === CHECKED_AT_ONCE - 1) {
      report(`Checked ${formatNumber(index + 1)} of ${formatNumber(texts.length)}`);
      await sleep(0);
    }
    try {
      texts[index] = source.prepare(text);
    } catch (error) {
      throw new Error(`Nothing was uploaded. Item ${index + 1}: ${(error as Error).message}`);
    }
  }
  return texts;
}

/** MongoDB reports throttling only in its message. */
async function upsertOne(source: ItemSource, text: string, attempt = 1): Promise<void> {
  await source.upsert([text]).catch(async (error: Error) => {
    const waitMs = /RetryAfterMs=(\d+)/.exec(error.message)?.[1];
    if (waitMs === undefined || attempt === THROTTLED_ATTEMPTS_MAX) throw error;
    await sleep(Number(waitMs));
    return upsertOne(source, text, attempt + 1);
  });
}

/** Batches go one after another, so that the last of two items with one key wins. */
async function upload(source: ItemSource, texts: string[], report: Report): Promise<void> {
  for (let done = 0; done < texts.length; ) {
    report(`${formatNumber(done)} of ${formatNumber(texts.length)}`);
    const batch = firstFitting(
      texts.slice(done, done + BATCH.items),
      BATCH.characters,
      ({ length }) => length,
    );
    await source.upsert(batch).catch(async () => {
      // Single writes find the item at fault, and fit a budget that the batch exceeded.
      for (const [index, text] of batch.entries())
        await upsertOne(source, text).catch(({ message }: Error) => {
          const before = `The ${formatNumber(done + index)} before it are uploaded, and some after it may be.`;
          throw new Error(`Item ${done + index + 1} failed. ${before} ${message}`);
        });
    });
    done += batch.length;
  }
}

export function askToUpload(source: ItemSource, file: File, onEnd: () => void): void {
  ask({
    title: `Upload ${file.name}?`,
    text: 'Items with the same key are replaced.',
    action: 'Upload',
    run: async (_values, report) =>
      upload(source, await readItems(source, file, report), report).finally(onEnd),
  });
}
