/** The route table's types, and matching of request paths against it. */
import type { Json, JsonObject } from '../../../base/index.ts';
import type { HttpRequest, HttpResponse } from '../../../runtime/index.ts';
import { type Caller, jsonResponse, type Right } from '../../protocol/index.ts';
import type { Account } from '../accounts/accounts.ts';
import type { Provider } from '../provider.ts';

export const SUBSCRIPTION = '/subscriptions/{subscription}';
export const GROUP = `${SUBSCRIPTION}/resourceGroups/{group}`;
export const NAMESPACE = '/providers/Microsoft.DocumentDB';
export const ACCOUNT = `${GROUP}${NAMESPACE}/databaseAccounts/{account}`;

export interface Route {
  readonly method: string;
  /** Matched without regard to case. `{name}` matches one segment, and a final `{rest}` one or more. */
  readonly path: string;
  /** By default `read` for GET and HEAD, otherwise `write`. */
  readonly right?: Right;
  /** Whether management locks do not apply to the route. */
  readonly ignoresLocks?: boolean;
  /**
   * Throws the errors that `run` would throw, as far as they can be foreseen, and changes nothing. A dry run
   * calls it.
   */
  readonly check?: (call: Call) => unknown;
  /** May throw ProviderError or DatabaseError. */
  readonly run: (call: Call) => HttpResponse | Promise<HttpResponse>;
}

/** An authorized request. Its subscription exists. */
export interface Call {
  readonly provider: Provider;
  readonly caller: Caller;
  readonly request: HttpRequest;
  readonly query: URLSearchParams;
  /** The decoded path, with the route's spelling of its fixed segments. */
  readonly id: string;
  /** The management listener as the caller reached it. */
  readonly url: URL;
  /** The decoded value of `{name}`; empty if the route has no such segment. */
  param(name: string): string;
  /** @throws ProviderError 400 unless the body is a JSON object. */
  body(): JsonObject;
  /** The running account that the path names. @throws ProviderError 404, or 409 if it is not running. */
  account(): Account;
}

/** The values of the route's parameters; undefined if the decoded `segments` do not match. */
export function match({ path }: Route, segments: readonly string[]): Map<string, string> | undefined {
  const parts = path.slice(1).split('/');
  const isOpen = parts.at(-1) === '{rest}';
  if (isOpen ? segments.length < parts.length : segments.length !== parts.length) return undefined;
  const values = new Map<string, string>();
  for (const [index, part] of parts.entries()) {
    const segment = part === '{rest}' ? segments.slice(index).join('/') : (segments[index] ?? '');
    if (part.startsWith('{')) values.set(part.slice(1, -1), segment);
    else if (!sameName(part, segment)) return undefined;
  }
  return values;
}

/** Resource Manager ignores case in names and ids. */
export function sameName(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase();
}

/** Whether the id is the scope, or lies below it. */
export function isWithin(id: string, scope: string): boolean {
  return sameName(`${id}/`.slice(0, scope.length + 1), `${scope}/`);
}

/** A JSON response, with status 200 unless given. */
export const ok = jsonResponse;

export function list(value: readonly Json[]): HttpResponse {
  return ok({ value: [...value] });
}

export function empty(status = 204): HttpResponse {
  return { status, headers: [], body: undefined };
}
