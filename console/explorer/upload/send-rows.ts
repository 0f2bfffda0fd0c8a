/** Writes the rows of an upload in bulk, by the same route as `orrery import`. */
import { statementBody, TOO_LARGE } from '../../../src/cli/files/large-rows.ts';
import { type RowOutcome, writeInBulk } from '../../api/bulk.ts';
import { type Scope, upsertItems } from '../../api/items.ts';
import { parseItem } from '../../api/json.ts';
import { type Page, sql } from '../../api/sql.ts';
import { formatNumber } from '../../ui/format.ts';
import type { Report } from '../../ui/tasks.tsx';
import { firstFitting } from '../item-source.ts';

const BATCH = { items: 100, characters: 400_000 };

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
export function upsertThrough({ api, writer, database, container }: Target, texts: string[]): Promise<void> {
  return writeInBulk(texts, async (rows) => {
    const request = await statementBody({ database, container, items: 'write', rows });
    if (request === undefined) throw new Error(`It was not sent: ${TOO_LARGE}.`);
    const [body, path] = [new Blob([request.body]), ['_statements', api]];
    return (await sql<Page<RowOutcome>>(writer, 'POST', path, body, request.headers)).body.rows;
  });
}

/** Batches go one after another, so that an edge finds its vertices. */
export async function sendRows(upsert: Upsert, texts: string[], report: Report): Promise<void> {
  for (let done = 0; done < texts.length;) {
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
