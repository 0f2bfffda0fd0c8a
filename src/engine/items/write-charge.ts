/** What a write of one item costs, whichever request or API makes it. */
import { asBuffer } from '../../base/index.ts';
import { type ChargedTerms, changedTerms } from '../../index/index.ts';
import type { StoredPut } from '../../partition/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { roundCharge, sizeCharge, TERM_CHARGE } from '../requests/charge.ts';

const PATCH_OPERATION_CHARGE = 0.4;
const NO_TERMS: ChargedTerms = [];

export interface WriteFacts {
  /** Those of the new version, if the pass that validated it has listed them. */
  readonly terms?: ChargedTerms | undefined;
  /** Those of the replaced version, if they are known. */
  readonly oldTerms?: ChargedTerms | undefined;
  readonly patchOperations?: number;
}

/** `old` is undefined for a create, and `now` for a delete. */
export function writeCharge(
  handle: ContainerHandle,
  old: StoredPut | undefined,
  now: StoredPut | undefined,
  { terms, oldTerms, patchOperations = 0 }: WriteFacts,
): number {
  const sizes = (old ? sizeCharge(old.body.length) : 0) + (now ? sizeCharge(now.body.length) : 0);
  const count = termCount(handle, ifIndexed(old), ifIndexed(now), terms, oldTerms);
  return roundCharge(sizes + TERM_CHARGE * count + PATCH_OPERATION_CHARGE * patchOperations);
}

function ifIndexed(put: StoredPut | undefined): StoredPut | undefined {
  return put?.isUnindexed ? undefined : put;
}

function termCount(
  { termCounter: counter, record, indexUse, computed }: ContainerHandle,
  old: StoredPut | undefined,
  now: StoredPut | undefined,
  known: ChargedTerms | undefined,
  knownOld: ChargedTerms | undefined,
): number {
  if (counter === undefined) return 0;
  const timestamps = Number(old !== undefined) + Number(now !== undefined);
  // The other APIs make their items without a validating pass. A few named paths are not worth one.
  if (record.definition.model !== undefined && counter.namedPaths !== undefined)
    return timestamps === 1 ? 1 + 2 * counter.namedPaths : timestamps;
  indexUse?.written(counter, old && asBuffer(old.body), now && asBuffer(now.body));
  const ofComputed = timestamps === 1 ? 2 * (computed?.indexed.length ?? 0) : 0;
  const before = old ? (knownOld ?? counter.termsOf(asBuffer(old.body))) : NO_TERMS;
  return (
    timestamps +
    ofComputed +
    changedTerms(before, now ? (known ?? counter.termsOf(asBuffer(now.body))) : NO_TERMS)
  );
}
