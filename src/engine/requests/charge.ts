/**
 * Request units. The published figures hold for point operations with default indexing at Session level;
 * between two figures we interpolate, so a charge depends on the size alone and repeats exactly.
 */

/** [item size in KB, RU of a read, RU of a create] */
const PUBLISHED: readonly (readonly [number, number, number])[] = [
  [1, 1, 4.95],
  [2, 1.04, 6.29],
  [4, 1.14, 6.67],
  [8, 1.33, 7.04],
  [16, 1.67, 9.52],
  [32, 2.19, 11.23],
  [64, 4.76, 22.67],
  [128, 9.95, 48.19],
  [256, 20.28, 98.29],
  [512, 40.95, 184.57],
  [1024, 145.9, 625],
  [2048, 291.8, 1250],
];

function interpolate(sizeBytes: number, column: 1 | 2): number {
  const sizeKb = sizeBytes / 1024;
  let below = PUBLISHED[0] as (typeof PUBLISHED)[number];
  if (sizeKb <= below[0]) return below[column];
  for (const above of PUBLISHED) {
    if (sizeKb <= above[0]) {
      const share = (sizeKb - below[0]) / (above[0] - below[0]);
      return roundCharge(below[column] + share * (above[column] - below[column]));
    }
    below = above;
  }
  return below[column];
}

/** Charges have two decimals. */
export function roundCharge(units: number): number {
  return Math.round(units * 100) / 100;
}

export function readCharge(sizeBytes: number): number {
  return interpolate(sizeBytes, 1);
}

export function createCharge(sizeBytes: number): number {
  return interpolate(sizeBytes, 2);
}

/** A replace also removes the old index entries. */
export function replaceCharge(sizeBytes: number): number {
  return roundCharge(2 * interpolate(sizeBytes, 2));
}

/** The charge of a response that reads no item: a failed precondition, a missing item, or metadata. */
export const LOOKUP_CHARGE = 1;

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
