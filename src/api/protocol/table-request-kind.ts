import { unescape as decoded } from 'node:querystring';
import { type EndedRequest, unservedRequest } from '../../monitor/index.ts';
import type { HttpRequest } from '../../runtime/index.ts';
import { TABLE_LAYOUT } from './table-layout.ts';

const METADATA_TARGET = /^\/(\?|$)|^(\/[^/?(]+)?\/Tables([(/?]|$)|[?&]comp=/i;

/** Describes a request on entities that no API has read; undefined for metadata. */
export function unservedTable({ method, target }: HttpRequest): EndedRequest | undefined {
  if (method === 'OPTIONS' || METADATA_TARGET.test(target)) return undefined;
  const table = decoded(target.split(/[(?]/, 1)[0]?.split('/').at(-1) ?? '');
  return unservedRequest(
    method === 'GET' || method === 'HEAD' ? 'read' : 'write',
    TABLE_LAYOUT.database,
    table,
  );
}
