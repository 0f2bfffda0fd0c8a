/** A request that the provider has admitted, and the forms of its responses. */
import type { Json, JsonObject } from '../../../base/index.ts';
import type { HttpRequest, HttpResponse } from '../../../runtime/index.ts';
import { type Caller, jsonResponse } from '../../protocol/index.ts';

/** An authorized request. Its subscription exists. */
export interface AuthorizedRequest {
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
}

/** A JSON response, with status 200 unless given. */
export const ok = jsonResponse;

export function list(value: readonly Json[]): HttpResponse {
  return ok({ value: [...value] });
}

export function empty(status = 204): HttpResponse {
  return { status, headers: [], body: undefined };
}
