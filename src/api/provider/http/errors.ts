import type { JsonObject } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';

/** A refusal in Resource Manager's form. */
export class ProviderError extends Error {
  override readonly name = 'ProviderError';
  readonly status: number;
  /** The `error` member of the response. */
  readonly body: JsonObject;

  constructor(status: number, code: string, message: string, details: JsonObject = {}) {
    super(message);
    this.status = status;
    this.body = { code, message, ...details };
  }

  static from(error: unknown): ProviderError {
    if (error instanceof ProviderError) return error;
    if (error instanceof DatabaseError)
      return new ProviderError(error.kind.status, error.kind.name, error.message);
    return new ProviderError(500, 'InternalServerError', String(error));
  }
}

export function badRequest(message: string): ProviderError {
  return new ProviderError(400, 'BadRequest', message);
}

/** For `catch`: turns a 404 into undefined. */
export function unlessMissing(error: unknown): undefined {
  if (ProviderError.from(error).status !== 404) throw error;
  return undefined;
}

/** @throws ProviderError 404 if the value is undefined. `what` begins the message. */
export function found<T>(value: T | undefined, what: string, code = 'NotFound'): T {
  if (value === undefined) throw new ProviderError(404, code, `${what} was not found.`);
  return value;
}
