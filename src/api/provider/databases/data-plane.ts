/** Calls an account's data plane, so that each API validates and stores its own resources. */
import type { JsonObject } from '../../../base/index.ts';
import type { HostedAccount } from '../hosted-account.ts';
import { ProviderError } from '../http/errors.ts';

export interface SqlRequest {
  readonly method: string;
  /** The path's segments, not yet escaped. */
  readonly path: readonly string[];
  readonly body?: JsonObject;
  readonly headers?: Readonly<Record<string, string>>;
}

/** @throws ProviderError with the data plane's status and message. */
export async function callSql(
  hosted: HostedAccount,
  { method, path, body, headers = {} }: SqlRequest,
): Promise<JsonObject> {
  const response = await hosted.sql({
    method,
    target: `/${path.map(encodeURIComponent).join('/')}`,
    headers: { 'x-ms-version': '2020-07-15', ...headers },
    body: Buffer.from(body === undefined ? '' : JSON.stringify(body)),
    secure: false,
  });
  const result: JsonObject = response.body?.length ? JSON.parse(Buffer.from(response.body).toString()) : {};
  response.onSent?.();
  if (response.status >= 400)
    throw new ProviderError(response.status, String(result.code), String(result.message));
  return result;
}

/** Runs a statement of another API, and returns the rows of all its pages. */
export async function runStatement(
  hosted: HostedAccount,
  api: string,
  database: string,
  text: string,
): Promise<JsonObject[]> {
  const rows: JsonObject[] = [];
  let continuation = '';
  do {
    const body = { database, text, continuation };
    const page = await callSql(hosted, { method: 'POST', path: ['_statements', api], body });
    rows.push(...(page.rows as JsonObject[]));
    continuation = String(page.continuation ?? '');
  } while (continuation !== '');
  return rows;
}
