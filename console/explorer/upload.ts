/** Uploads a file of items in bulk. It is read by the code of `orrery import`, and takes the same way in. */
import { sleep } from '../api/http.ts';
import { type Scope, upsertItems } from '../api/items.ts';
import { parseItem } from '../api/json.ts';
import { transfer } from '../api/sql.ts';
import { ask } from '../ui/dialog.tsx';
import { formatBytes, formatCount, formatNumber } from '../ui/format.ts';
import { perform, type Report } from '../ui/tasks.tsx';
import { firstFitting } from './item-source.ts';
import { showAsGraph } from './open-source.ts';

/** The whole file is held in the browser's memory. */
export const FILE_BYTES_MAX = 200_000_000;
const BATCH = { items: 100, characters: 400_000 };
const THROTTLED_ATTEMPTS_MAX = 100;

interface Outcome {
  statusCode: number;
  message?: string;
  retryAfterMilliseconds?: number;
}

async function upsert(scope: Scope, texts: string[]): Promise<void> {
  if (scope.api === 'sql')
    return upsertItems(
      scope.writer,
      scope,
      texts.map((text) => parseItem(text, true)),
    );
  for (let [rows, attempt] = [texts, 1]; ; attempt++) {
    const { rows: outcomes } = await transfer<Outcome>(scope.writer, scope, 'write', { rows });
    const first = outcomes.findIndex(({ statusCode }) => statusCode >= 300);
    const failure = outcomes[first];
    if (failure === undefined) return;
    if (failure.statusCode !== 429 || attempt === THROTTLED_ATTEMPTS_MAX)
      throw new Error(failure.message ?? `Status ${failure.statusCode}`);
    rows = rows.slice(first);
    await sleep(failure.retryAfterMilliseconds ?? 1000);
  }
}

/** Batches go one after another, so that the last of two items with one key wins. */
async function upload(scope: Scope, texts: string[], report: Report): Promise<void> {
  for (let done = 0; done < texts.length; ) {
    report(`${formatNumber(done)} of ${formatNumber(texts.length)}`);
    const batch = firstFitting(
      texts.slice(done, done + BATCH.items),
      BATCH.characters,
      ({ length }) => length,
    );
    await upsert(scope, batch).catch(async () => {
      // Single writes find the item at fault.
      for (const [index, text] of batch.entries())
        await upsert(scope, [text]).catch(({ message }: Error) => {
          const before = `The ${formatNumber(done + index)} before it are uploaded, and some after it may be.`;
          throw new Error(`Item ${done + index + 1} failed. ${before} ${message}`);
        });
    });
    done += batch.length;
  }
}

/** Reads the file first, so that the user sees each guess before anything is written. */
export function askToUpload(scope: Scope, file: File, onEnd: () => void): void {
  void perform(`Read ${file.name}`, async (report) => {
    if (file.size > FILE_BYTES_MAX)
      throw new Error(`Use "orrery import" for more than ${formatBytes(FILE_BYTES_MAX)}.`);
    const { readItems } = await import('./read-items.tsx');
    const { api, format, texts, notes, details } = await readItems(scope, file, FILE_BYTES_MAX, report);
    ask({
      title: `Upload ${file.name}?`,
      text: `Read as ${format}, it has ${formatCount(texts.length, 'item')}. Items with the same key are replaced.`,
      notes,
      details,
      action: 'Upload',
      async run(_values, progress) {
        await upload({ ...scope, api }, texts, progress).finally(onEnd);
        if (api !== scope.api) showAsGraph(scope, true);
      },
    });
  });
}
