/** The route table's types, and matching of request paths against it. */
import type { JsonObject } from '../../../base/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import type { Right } from '../../protocol/index.ts';
import type { Account, Accounts } from '../accounts/accounts.ts';
import type { Operations } from '../accounts/operations.ts';
import type { Deployments } from '../deployments/deployments.ts';
import type { ProviderOptions } from '../hosted-account.ts';
import type { ProviderStore } from '../store.ts';
import type { AuthorizedRequest } from './exchange.ts';
import { sameName } from './paths.ts';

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

/** What a route can use of the `Provider`, whose methods have the details. */
interface ProviderParts {
  readonly options: ProviderOptions;
  readonly store: ProviderStore;
  readonly accounts: Accounts;
  readonly operations: Operations;
  readonly deployments: Deployments;
  send(outer: Call, inner: InnerRequest): Promise<JsonObject>;
  check(outer: Call, inner: InnerRequest): void;
}

/** A request, with the provider that serves it. */
export interface Call extends AuthorizedRequest {
  readonly provider: ProviderParts;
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

/** An internal request that a route makes on behalf of its caller. */
export interface InnerRequest {
  readonly method: string;
  /** The path, not yet escaped. */
  readonly id: string;
  readonly body?: JsonObject | undefined;
  /** By default that of the outer request. */
  readonly apiVersion?: string | undefined;
}
