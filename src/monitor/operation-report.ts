import type { RequestFacts } from './telemetry/telemetry.ts';

/** What an API reports of one request. It names containers and properties, and never a value. */
export interface OperationReport extends RequestFacts {
  /** An operator has cancelled it. */
  readonly cancelled?: boolean | undefined;
  /** The indexes that would let the request read fewer items, each in its API's own syntax. */
  readonly suggestedIndexes: readonly string[];
}

/** A longer shape is cut, so an API may stop building it here. */
export const SHAPE_LENGTH_MAX = 1000;
export const NAME_LENGTH_MAX = 256;

/** Copies the text, because a slice of a string keeps the whole request in memory. */
export function cut(text: string, lengthMax: number): string {
  return Buffer.from(text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text).toString();
}
