/** The throughput of a database or container, for every API. */

import type { OfferRecord } from '../../../account/index.ts';
import { demandProvisioned } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import {
  migratedThroughput,
  parseBuckets,
  type Throughput,
  throughputMin,
  throughputOfOffer,
  throughputRate,
} from '../../../resource/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { badRequest, found } from '../http/errors.ts';
import { ok } from '../http/exchange.ts';
import { integer, object } from '../http/fields.ts';
import type { Call, Route } from '../http/route.ts';
import { childResource, systemProperties } from './child-resource.ts';
import { callSql } from './data-plane.ts';

type Buckets = OfferRecord['buckets'];

/** Reads `options` of a create, or the `resource` of throughput settings. */
export function readThroughput(source: JsonObject | undefined): Throughput | undefined {
  const offerAutopilotSettings = object(source, 'autoscaleSettings');
  if (offerAutopilotSettings?.maxThroughput)
    return throughputOfOffer({ content: { offerAutopilotSettings } });
  // Early API versions send a string.
  const given = source?.throughput;
  const offerThroughput = typeof given === 'string' ? Number(given) : integer(source, 'throughput');
  return offerThroughput === undefined ? undefined : throughputOfOffer({ content: { offerThroughput } });
}

export function showThroughput(throughput: Throughput): JsonObject {
  if (throughput.kind === 'manual') return { throughput: throughput.throughput };
  return { autoscaleSettings: { maxThroughput: throughput.maxThroughput } };
}

export function findOffer(call: Call, rid: string): OfferRecord | undefined {
  return Object.values(call.account().hosted.directory.state.offers).find((one) => one.resourceRid === rid);
}

/** Changes the rate of the resource's offer, but not its kind. */
export async function setThroughput(
  call: Call,
  rid: string,
  throughput: Throughput,
  buckets?: Buckets,
): Promise<void> {
  const offer = findOffer(call, rid);
  if (offer === undefined) throw badRequest('The resource was created without throughput of its own.');
  if (offer.throughput.kind !== throughput.kind)
    throw badRequest(`The throughput is ${offer.throughput.kind}; migrate it first.`);
  if (buckets !== undefined || throughputRate(offer.throughput) !== throughputRate(throughput))
    await replaceOffer(call, offer, throughput, buckets);
}

async function replaceOffer(
  call: Call,
  { rid }: OfferRecord,
  throughput: Throughput,
  buckets?: Buckets,
): Promise<void> {
  const timeMs = call.provider.options.runtime.nowMs();
  await call.account().hosted.directory.execute({ kind: 'replaceOffer', rid, throughput, buckets, timeMs });
}

function minimumOf(offer: OfferRecord, kind: Throughput['kind']): number {
  return throughputMin(kind, { highestEver: offer.maxThroughputEverProvisioned });
}

/** The routes below the database or container at `owner`. */
export function throughputRoutes(owner: string, ridOf: (call: Call) => string): Route[] {
  const path = `${owner}/throughputSettings/default`;
  const offerOf = (call: Call) => {
    demandProvisioned(call.account().hosted.directory.state);
    return found(findOffer(call, ridOf(call)), "The resource's own throughput");
  };
  const read = (call: Call) => showSettings(call, offerOf(call));
  const put = async (call: Call) => {
    const resource = object(object(call.body(), 'properties'), 'resource');
    const throughput = readThroughput(resource);
    if (throughput === undefined) throw badRequest("The resource needs 'throughput' or 'autoscaleSettings'.");
    await setThroughput(call, ridOf(call), throughput, parseBuckets(resource));
    return read(call);
  };
  const migrateTo = (kind: Throughput['kind']) => async (call: Call) => {
    const offer = offerOf(call);
    const { throughput, maxThroughputEverProvisioned } = offer;
    await replaceOffer(call, offer, migratedThroughput(throughput, kind, maxThroughputEverProvisioned));
    return read(call);
  };
  return [
    { method: 'GET', path, run: read },
    { method: 'PUT', path, run: put },
    { method: 'POST', path: `${path}/migrateToAutoscale`, run: migrateTo('autoscale') },
    { method: 'POST', path: `${path}/migrateToManualThroughput`, run: migrateTo('manual') },
  ];
}

async function showSettings(call: Call, offer: OfferRecord): Promise<HttpResponse> {
  const content = object(
    await callSql(call.account().hosted, { method: 'GET', path: ['offers', offer.rid] }),
    'content',
  );
  const resource = {
    throughput: content?.offerThroughput ?? null,
    ...showThroughput(offer.throughput),
    ...(content?.throughputBuckets && { throughputBuckets: content.throughputBuckets }),
    minimumThroughput: String(minimumOf(offer, offer.throughput.kind)),
    offerReplacePending: String(content?.isOfferReplacePending === true),
    ...systemProperties(offer),
  };
  return ok(childResource(call.id.replace(/\/migrateTo\w+$/, ''), { resource }));
}
