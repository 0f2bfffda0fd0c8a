/** Reads what people type into mongosh or Compass, such as `{name: 'Ada'}`, with the reader of import. */
import * as notation from '../../src/cli/files/shell-notation.ts';
import { ApiError } from './http.ts';

export type Call = notation.Call;

export function newObjectId(): string {
  const random = Array.from(crypto.getRandomValues(new Uint8Array(8)), (byte) =>
    byte.toString(16).padStart(2, '0'),
  );
  return Math.floor(Date.now() / 1000).toString(16) + random.join('');
}

const FRESH = { objectId: newObjectId, nowMs: Date.now };

function withApiError<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof notation.NotationError)) throw error;
    throw Object.assign(new ApiError(error.message), { position: error.position });
  }
}

/** The chain of calls from `position` to the end. @throws ApiError with a position. */
export function parseCalls(text: string, position: number): Call[] {
  return withApiError(() => notation.parseCalls(text, position, FRESH));
}

/** Exactly one JSON value, on one line, with its digits and field order. @throws ApiError with a position. */
export function toExtendedJson(text: string): string {
  return withApiError(() => notation.toExtendedJson(text, FRESH));
}
