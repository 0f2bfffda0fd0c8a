/** Reads all items of a container, a page at a time. */
import { rowsOfPage } from '../files/json-values.ts';
import type { PageReading } from './api-container.ts';
import { withoutSystemProperties } from './export-formats.ts';
import type { SqlClient, SqlRequest } from './sql-client.ts';

/** The JSON texts of the items, without their system properties. */
export async function* itemPages(
  client: SqlClient,
  link: string,
  through: PageReading,
): AsyncGenerator<string[]> {
  const send = ({ headers, ...request }: SqlRequest) =>
    through((snapshot) =>
      client.demand({
        ...request,
        headers: { ...headers, ...(snapshot && { 'x-orrery-snapshot': snapshot }) },
      }),
    );
  for await (const page of readingAhead(client.pages({ method: 'GET', path: `${link}/docs` }, send)))
    yield rowsOfPage(page).map(withoutSystemProperties);
}

/** Asks for each page while the caller works on the one before. */
export async function* readingAhead<T>(pages: AsyncGenerator<T>): AsyncGenerator<T> {
  for (let page = await pages.next(); !page.done;) {
    const next = pages.next();
    // Avoids an unhandled rejection. The failure surfaces when `next` is awaited.
    next.catch(() => undefined);
    // The request leaves only in a later turn of the event loop.
    await new Promise(setImmediate);
    yield page.value;
    page = await next;
  }
}
