/**
 * Which result types a client's driver can read. A driver fails on any other type, and the Node.js driver
 * then ends its process.
 */
import { isTimeType, type NumberType } from '../language/typed-number.ts';

export interface Driver {
  /** If not, a tree is sent as nested maps. */
  readonly readsTrees: boolean;
  /** If not, a `TypedNumber` is sent as its plain number. */
  reads(type: NumberType): boolean;
}

const JAVA: Driver = { readsTrees: true, reads: () => true };
const JAVASCRIPT: Driver = { readsTrees: false, reads: () => false };
/** Python, .NET and Go. */
const OTHER: Driver = { readsTrees: false, reads: (type) => !isTimeType(type) || type === 'Duration' };
const UNNAMED: Driver = { readsTrees: false, reads: () => true };

/**
 * Identifies the driver by its User-Agent. The JavaScript driver sends that of its platform, if there is one.
 */
export function driverOf(userAgent = ''): Driver {
  if (userAgent.includes('Gremlin-Java.')) return JAVA;
  if (/Gremlin-Javascript\.|^(Mozilla|Node\.js|Deno|Bun)\//.test(userAgent)) return JAVASCRIPT;
  return /Gremlin[-.]/.test(userAgent) ? OTHER : UNNAMED;
}
