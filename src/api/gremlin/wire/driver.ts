/**
 * Which result types a client's driver can read. A driver fails on any other type, and the Node.js driver
 * then ends its process.
 */
import { clientNamed } from '../../protocol/index.ts';
import { isTimeType, type NumberType } from '../language/typed-number.ts';

export interface Driver {
  /** If not, a tree is sent as nested maps. */
  readonly readsTrees: boolean;
  /** If not, a `TypedNumber` is sent as its plain number. */
  reads(type: NumberType): boolean;
}

export function driverOf(userAgent?: string): Driver {
  const { readsTrees, lacksExtendedTypes, lacksTimeTypes } = clientNamed(userAgent);
  return {
    readsTrees,
    reads: (type) => !lacksExtendedTypes && !(lacksTimeTypes && isTimeType(type) && type !== 'Duration'),
  };
}
