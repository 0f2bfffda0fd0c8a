/** Request units. A *charge* follows Azure's figures: clients see it, and budgets pay it. */
import { DatabaseError } from '../../errors/index.ts';

export function totalCharge(charges: Iterable<number>): number {
  let total = 0;
  for (const charge of charges) total += charge;
  return roundCharge(total);
}

/** The prices of items of 1, 2, 4 and so on to 2,048 KB. Those of writes are without indexing. */
const READS = [1, 1.05, 1.14, 1.33, 1.67, 2.19, 4.76, 9.95, 20.28, 40.95, 145.9, 291.8];
const WRITES = [4.95, 6.29, 6.67, 7.05, 9.52, 11.24, 22.67, 48.19, 98.29, 184.57, 625, 1250];
/** The price of an index term; see index/charged-terms.ts. */
export const TERM_CHARGE = 4 / 21;

/** Azure rounds a size up to the next step. */
function stepOf(sizeBytes: number): number {
  return sizeBytes <= 1024 ? 0 : Math.min(22 - Math.clz32(sizeBytes - 1), READS.length - 1);
}

/** Charges have two decimals. */
export function roundCharge(units: number): number {
  return Math.round(units * 100) / 100;
}

export function readCharge(sizeBytes: number): number {
  return READS[stepOf(sizeBytes)] as number;
}

/** What writing or removing one version of an item costs, without its index terms. */
export function sizeCharge(sizeBytes: number): number {
  return WRITES[stepOf(sizeBytes)] as number;
}

/** The charge of a response that reads no item: an unchanged or missing item, or metadata. */
export const LOOKUP_CHARGE = 1;
const REFUSED_BY_ITEM_CHARGE = 1.24;

/** The charge of a write that has failed. */
export function refusalCharge(error: unknown): number {
  return error instanceof DatabaseError && [404, 409, 412].includes(error.kind.status)
    ? REFUSED_BY_ITEM_CHARGE
    : LOOKUP_CHARGE;
}

/** The charge of a change feed page. An empty page costs one lookup. */
export function changesCharge(itemCount: number, sizeBytes: number): number {
  return roundCharge(LOOKUP_CHARGE + 0.02 * itemCount + (0.02 * sizeBytes) / 1024);
}

/** The charge of a change feed page's rows alone, for a page that merges several. */
export function rowsCharge({ charge }: { readonly charge: number }): number {
  return Math.max(0, charge - LOOKUP_CHARGE);
}

/** What loading items adds to the charge of a query or a scan. */
export function loadCharge(itemCount: number, sizeBytes: number): number {
  return 0.02 * itemCount + (0.02 * sizeBytes) / 1024;
}

/** The charge of a scan's page, from the items that it loaded and the index entries that it read. */
export function scanCharge(itemCount: number, sizeBytes: number, postings: number): number {
  return roundCharge(changesCharge(itemCount, sizeBytes) + 0.001 * postings);
}
