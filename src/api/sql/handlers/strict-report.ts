/** Without `--strict`: finds what it would refuse of the requests that succeed, for `orrery report`. */
import { type JsonObject, WeightedCache } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { itemTtl, searchPolicies } from '../../../resource/index.ts';
import { CooperativeScheduler } from '../../../runtime/index.ts';
import {
  compileQuery,
  type QuerySpec,
  queryShape,
  refuseReservedNames,
  soleKeyRange,
} from '../../../sql/index.ts';
import { withShortLists } from '../../protocol/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { containerPath, isSet, partitionKeyOf, rangeIdOf } from '../http/request-headers.ts';
import { operationOf, placeOf } from '../http/request-subject.ts';
import { checkStrictly } from './strict-checks.ts';

/** A longer body is not checked: reading it again would hold up other clients. */
const CHECKED_BYTES_MAX = 64 * 1024;
const TTL_NAME = Buffer.from('"ttl"');
const ITEM_WRITES: ReadonlySet<string | undefined> = new Set(['create', 'upsert', 'replace']);

/** By the text of a query: whether it has a reserved word as a name. */
const reservedNames = new WeightedCache<string, boolean>(1 << 20);

/** Checks a request on metadata, before it changes what the checks compare it with. */
export function previewStrictChecks(exchange: Exchange): void {
  const { route, request } = exchange;
  if (route.kind === 'item' || route.kind === 'items' || request.body.length > CHECKED_BYTES_MAX) return;
  exchange.strictRefusal = refusalOf(() => checkStrictly(exchange));
}

/** Call it after the request has succeeded. */
export function noteStrictRefusals(exchange: Exchange, onFault: (error: unknown) => void): void {
  const { request, query, strictRefusal } = exchange;
  if (strictRefusal !== undefined) note(exchange, strictRefusal);
  if (request.body.length === 0 || request.body.length > CHECKED_BYTES_MAX) return;
  const unlessExpected = (error: unknown): void => {
    // The container may be gone by now.
    if (!(error instanceof DatabaseError)) onFault(error);
  };
  if (query === undefined) {
    if (request.body.includes(TTL_NAME)) noteTtl(exchange).catch(unlessExpected);
    return;
  }
  if (hasReservedName(query.query)) note(exchange, `A reserved word is a name in ${shapeOf(query)}`);
  if (!isSet(request, 'x-ms-documentdb-query-enablecrosspartition') && !partitionKeyOf(request)?.length)
    noteCrossing(exchange, query).catch(unlessExpected);
}

function hasReservedName(text: string): boolean {
  let isReserved = reservedNames.get(text);
  if (isReserved === undefined) {
    isReserved = refusalOf(() => refuseReservedNames(text)) !== undefined;
    reservedNames.set(text, isReserved, text.length + 100);
  }
  return isReserved;
}

async function noteTtl(exchange: Exchange): Promise<void> {
  if (!ITEM_WRITES.has(operationOf(exchange))) return;
  const { defaultTtl, model } = definitionOf(exchange);
  if (defaultTtl !== undefined || model !== undefined) return;
  const item = JSON.parse(exchange.request.body.toString().trim()) as JsonObject;
  if (refusalOf(() => itemTtl(item)) !== undefined) note(exchange, 'An item has an invalid ttl');
}

/** Over a single range, Orrery runs a query that may not cross partitions even if it names no key. */
async function noteCrossing(exchange: Exchange, query: QuerySpec): Promise<void> {
  const { request, service } = exchange;
  const definition = definitionOf(exchange);
  if (definition.partitionKey.systemKey) return;
  if (partitionKeyOf(request) === undefined) {
    if (rangeIdOf(request) !== undefined) return;
    const target = { ...definition, search: searchPolicies(definition) };
    const turn = new CooperativeScheduler(service.runtime).begin();
    const compiled = compileQuery(query.query, query.parameters);
    if ((await soleKeyRange(compiled, query.parameters, target, turn)) !== undefined) return;
  }
  note(exchange, `Cross partition query is required but disabled: ${shapeOf(query)}`);
}

const definitionOf = ({ service, route }: Exchange) =>
  service.engine.resources.containerOf(containerPath(route)).definition;

const shapeOf = ({ query }: QuerySpec): string => withShortLists(queryShape(query));

function note(exchange: Exchange, reason: string): void {
  exchange.service.slowLog?.costs?.noteRefusal('nosql', placeOf(exchange), reason);
}

function refusalOf(check: () => unknown): string | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (error instanceof DatabaseError) return error.message;
    throw error;
  }
}
