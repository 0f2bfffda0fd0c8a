/** Writes the rows of an upload in bulk, by the same route as `orrery import`. */
import { statementBody, TOO_LARGE } from '../../../src/cli/files/large-rows.ts';
import { sleep } from '../../api/http.ts';
import { type Scope, upsertItems } from '../../api/items.ts';
import { parseItem } from '../../api/json.ts';
import { type Page, sql } from '../../api/sql.ts';
import { formatNumber } from '../../ui/format.ts';
import type { Report } from '../../ui/tasks.tsx';
import { firstFitting } from '../item-source.ts';

const BATCH = { items: 100, characters: 400_000 };
const THROTTLED_ATTEMPTS_MAX = 100;

interface Outcome {
  statusCode: number;
  message?: string;
  retryAfterMilliseconds?: number;
}

/** Upserts the rows of one request. */
type Upsert = (texts: string[]) => Promise<void>;
type Target = Pick<Scope, 'api' | 'writer' | 'database' | 'container'>;

export function upsertIn(scope: Scope): Upsert {
  if (scope.api !== 'sql') return (texts) => upsertThrough(scope, texts);
  return (texts) =>
    upsertItems(
      scope.writer,
      scope,
      texts.map((text) => parseItem(text, true)),
    );
}

/** Not for NoSQL. */
export async function upsertThrough(
  { api, writer, database, container }: Target,
  texts: string[],
): Promise<void> {
  for (let [rows, attempt] = [texts, 1]; ; attempt++) {
    const request = await statementBody({ database, container, items: 'write', rows });
    if (request === undefined) throw new Error(`It was not sent: ${TOO_LARGE}.`);
    const { body, headers } = request;
    const reply = await sql<Page<Outcome>>(writer, 'POST', ['_statements', api], new Blob([body]), headers);
    const outcomes = reply.body.rows;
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
export async function sendRows(upsert: Upsert, texts: string[], report: Report): Promise<void> {
  for (let done = 0; done < texts.length; ) {
    report(`${formatNumber(done)} of ${formatNumber(texts.length)}`);
    const batch = firstFitting(
      texts.slice(done, done + BATCH.items),
      BATCH.characters,
      ({ length }) => length,
    );
    await upsert(batch).catch(async () => {
      // Single writes find the item at fault.
      for (const [index, text] of batch.entries())
        await upsert([text]).catch(({ message }: Error) => {
          const before = `The ${formatNumber(done + index)} before it are uploaded, and some after it may be.`;
          throw new Error(`Item ${done + index + 1} failed. ${before} ${message}`);
        });
    });
    done += batch.length;
  }
}
