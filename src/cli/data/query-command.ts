import { isJsonObject, type Json, type JsonObject, parseExact, stringifyJson } from '../../base/index.ts';
import { QUERY_OPTIONS } from '../../config/index.ts';
import type { OtherApi } from '../files/item-ids.ts';
import { rowsOfPage } from '../files/json-values.ts';
import { CommandError, printable } from '../terminal.ts';
import { API_NAMES, ApiContainer, findContainer } from './api-container.ts';
import { containerCommand, type Invocation } from './container-command.ts';
import { withoutSystemProperties } from './export-formats.ts';
import { counted, writeOut } from './output.ts';
import { describeRefusal, QUERY_HEADERS, Refusal, type SqlClient } from './sql-client.ts';

/** Longer cells are printed whole, but do not widen their column. */
const COLUMN_CHARACTERS_MAX = 48;

/** `orrery query`: prints each page as it arrives. */
export const query = containerCommand({
  usage: 'orrery query DATABASE/CONTAINER "SELECT …" [flags]',
  options: QUERY_OPTIONS,
  takesArgument: true,
  async run(invocation) {
    const { json } = invocation;
    const widths = new Map<string, number>();
    let count = 0;
    for await (const rows of pagesOf(invocation)) {
      count += rows.length;
      await writeOut(`${(json ? rows : tableLines(rows, widths)).join('\n')}\n`);
    }
    if (!json) await writeOut(`(${counted(count, 'row')})\n`);
    return 0;
  },
});

type Query = Invocation<typeof QUERY_OPTIONS>;

/** NoSQL queries read the stored items of any container, so a text that is valid NoSQL runs as that. */
async function* pagesOf(invocation: Query): AsyncGenerator<string[]> {
  const { client, link, argument, values } = invocation;
  const named = values.api ?? (/^\s*g\s*\./.test(argument) ? 'gremlin' : undefined);
  if (named !== undefined && named !== 'nosql' && named !== 'sql')
    return yield* statementPages(invocation, named);
  let hasRows = false;
  try {
    for await (const rows of queryPages(client, link, argument, values.partitionKey)) {
      hasRows = true;
      yield rows;
    }
  } catch (error) {
    if (hasRows || named !== undefined || !(error instanceof Refusal) || error.status !== 400) throw error;
    const { api } = await findContainer(client, invocation, undefined);
    if (api === undefined) throw error;
    yield* statementPages(invocation, api, ` (NoSQL API: ${error.message})`);
  }
}

/** The rows of a read-only statement in another API's language. `note` ends the message of a refusal. */
async function* statementPages(invocation: Query, api: OtherApi, note = ''): AsyncGenerator<string[]> {
  const { client, argument: text, values } = invocation;
  if (values.partitionKey !== undefined)
    throw new CommandError(`--partition-key is for NoSQL queries${note}`);
  const container = new ApiContainer(client, api, invocation);
  let continuation: string | undefined;
  do {
    const response = await container.send(undefined, { text, continuation, readOnly: true });
    if (response.status !== 200)
      throw new CommandError(`${API_NAMES[api]} API: ${describeRefusal(response)}${note}`);
    const page = parseExact(response.text) as { rows: Json[]; continuation?: string };
    if (page.rows.length > 0) yield page.rows.map((row) => stringifyJson(row));
    ({ continuation } = page);
  } while (continuation);
}

/** The rows of a query over all ranges, as JSON texts, in pages that are not empty. */
export async function* queryPages(
  client: SqlClient,
  link: string,
  text: string,
  partitionKey?: string,
): AsyncGenerator<string[]> {
  const headers: Record<string, string> = { ...QUERY_HEADERS, 'x-orrery-merge-ranges': 'true' };
  if (partitionKey !== undefined)
    headers['x-ms-documentdb-partitionkey'] = printable(partitionKey, /[^ -~]/g);
  const body = JSON.stringify({ query: text });
  for await (const page of client.pages({ method: 'POST', path: `${link}/docs`, headers, body })) {
    const rows = rowsOfPage(page);
    if (rows.length > 0) yield rows;
  }
}

/** `widths` has the columns of earlier pages. The heading is repeated when a page changes them. */
function tableLines(texts: readonly string[], widths: Map<string, number>): string[] {
  const rows = texts.map(cellsOf);
  let hasChanged = false;
  for (const [name, cell] of rows.flatMap((row) => [...row])) {
    const width = Math.max(name.length, Math.min(cell.length, COLUMN_CHARACTERS_MAX));
    if (width <= (widths.get(name) ?? -1)) continue;
    widths.set(name, width);
    hasChanged = true;
  }
  const line = (cellOf: (name: string, width: number) => string) =>
    Array.from(widths, ([name, width]) => cellOf(name, width).padEnd(width))
      .join('  ')
      .trimEnd();
  const heading = hasChanged ? [line((name) => name), line((_, width) => '-'.repeat(width))] : [];
  return [...heading, ...rows.map((row) => line((name) => row.get(name) ?? ''))];
}

function cellsOf(text: string): Map<string, string> {
  const value = parseExact(withoutSystemProperties(text));
  const row: JsonObject = isJsonObject(value) ? value : { value };
  const show = (cell: Json) => printable(typeof cell === 'string' ? cell : stringifyJson(cell));
  return new Map(Object.entries(row).map(([name, cell]) => [show(name), show(cell)]));
}
