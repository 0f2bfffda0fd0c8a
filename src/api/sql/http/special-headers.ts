/** Rare request headers that would give a wrong result if they were ignored. */
import { DatabaseError } from '../../../errors/index.ts';
import type { Exchange } from './exchange.ts';
import { demandRangeWriteRole } from './range-writers.ts';
import { headerOf, isSet } from './request-headers.ts';

/** The .NET and Java clients define these for Azure's own services. */
const UNSUPPORTED = [
  'x-ms-binary-id',
  'x-ms-documentdb-filterby-schema-rid',
  'x-ms-end-id',
  'x-ms-enumeration-direction',
  'x-ms-is-readonly-script',
  'x-ms-start-id',
  'x-ms-time-to-live-in-seconds',
];
const DEFAULT_VALUE = /^(false|forward)$/i;

/** @throws DatabaseError `BadRequest`, or `WriteForbidden`, which sends the client on to the write region. */
export function checkSpecialHeaders(exchange: Exchange): void {
  const { request } = exchange;
  for (const name of UNSUPPORTED) {
    const value = headerOf(request, name);
    if (value !== undefined && !DEFAULT_VALUE.test(value))
      throw new DatabaseError('BadRequest', `The header '${name}' is not supported.`);
  }
  if (isSet(request, 'x-ms-cosmos-hub-region-processing-only')) demandRangeWriteRole(exchange);
}
