/** Offers as clients see them: the throughput of a database or container. */
import { type AccountState, type OfferRecord, rangesOf } from '../../account/index.ts';
import type { JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { rangesNeeded, selfLink, throughputRate } from '../../resource/index.ts';

/** @throws DatabaseError `NotFound` */
export function findOffer(state: AccountState, rid: string): OfferRecord {
  const { offers } = state;
  const offer = Object.hasOwn(offers, rid)
    ? offers[rid]
    : Object.values(offers).find((one) => one.rid.toLowerCase() === rid.toLowerCase());
  if (offer === undefined) throw new DatabaseError('NotFound', `The offer '${rid}' does not exist.`);
  return offer;
}

export function offerBody(state: AccountState, offer: OfferRecord): JsonObject {
  const { throughput, maxThroughputEverProvisioned } = offer;
  const isAutoscale = throughput.kind === 'autoscale';
  const content: JsonObject = {
    // An idle autoscale resource runs at a tenth of its maximum.
    offerThroughput: isAutoscale ? throughput.maxThroughput / 10 : throughput.throughput,
    offerIsRUPerMinuteThroughputEnabled: false,
    offerMinimumThroughputParameters: { maxThroughputEverProvisioned, maxConsumedStorageEverInKB: 0 },
  };
  if (isAutoscale) {
    const { maxThroughput, incrementPercent } = throughput;
    const upgrade =
      incrementPercent === undefined ? {} : { autoUpgradePolicy: { throughputPolicy: { incrementPercent } } };
    content.offerAutopilotSettings = { maxThroughput, ...upgrade };
  }
  if (offer.buckets?.length) content.throughputBuckets = [...offer.buckets];
  const container = state.containers[offer.resourceRid];
  if (container !== undefined && rangesOf(container).length < rangesNeeded(throughputRate(throughput))) {
    content.isOfferReplacePending = true;
  }
  return {
    resource: selfLink(offer.resourceRid),
    offerType: 'Invalid',
    offerResourceId: offer.resourceRid,
    offerVersion: 'V2',
    content,
    id: offer.rid,
    _rid: offer.rid,
    _self: selfLink(offer.rid),
    _etag: offer.etag,
    _ts: offer.ts,
  };
}
