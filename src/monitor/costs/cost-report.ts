/** The body of `GET /report`. Users keep it as a baseline, so fields may only be added. */

export type CostApi = 'nosql' | 'mongo' | 'cassandra' | 'gremlin' | 'table';

export interface CostFigures {
  readonly requests: number;
  readonly requestUnits: number;
  /** Requests that got 429, or their API's equivalent. They cost nothing. */
  readonly throttled: number;
  /** Requests that met an existing item, a failed condition or a concurrent transaction. */
  readonly conflicts: number;
  /** Requests with any other error. */
  readonly failed: number;
}

interface Located {
  readonly api: CostApi;
  /** `DATABASE/CONTAINER`; empty if the request names none. */
  readonly container: string;
}

/** The requests of one shape. */
export interface OperationCosts extends Located, CostFigures {
  readonly operation: string;
  readonly shape: string;
  readonly itemsRead: number;
  readonly itemsReturned: number;
  /** The requests that scanned, that would in Azure, or that ran while one of `indexes` was missing. */
  readonly scans: number;
  /** Those of `scans` that an index served here. */
  readonly azureScans: number;
  /** The indexes that would avoid the scans, each in its API's own syntax. */
  readonly indexes: readonly string[];
}

export interface KeyCosts extends Located {
  /** As JSON text. */
  readonly partitionKey: string;
  readonly requests: number;
  readonly requestUnits: number;
}

/** The requests with one reason to be decided or refused by `--strict`, or with one injected fault. */
export interface Finding extends Located {
  readonly text: string;
  readonly requests: number;
}

export interface CostTotals extends CostFigures {
  readonly scans: number;
  readonly losingWrites: number;
  readonly strictRefusals: number;
}

/**
 * An indexed path that no query has searched. `requestUnits` is what the writes would have saved without
 * it.
 */
export interface UnusedIndex extends Located {
  readonly path: string;
  readonly requestUnits: number;
}

/** Rises when charges or scans are counted in another way. */
export const COST_MODEL = 2;

export interface CostReport {
  readonly costModel: number;
  /** The most expensive first. */
  readonly unusedIndexes: readonly UnusedIndex[];
  readonly totals: CostTotals;
  /** The most expensive first; the same holds for `hotKeys`. */
  readonly operations: readonly OperationCosts[];
  /** `share` is the key's part of its container's request units. */
  readonly hotKeys: readonly (KeyCosts & { readonly share: number })[];
  /** The acknowledged writes that have lost a conflict between regions. */
  readonly losingWrites: readonly { readonly container: string; readonly writes: number }[];
  /** The conditional writes that met a concurrent write. */
  readonly conditionRaces: readonly {
    readonly container: string;
    readonly writes: number;
    /** The command that gives the container a home. Absent once it has one, which `home` then names. */
    readonly command?: string;
    readonly home?: string;
  }[];
  readonly strictRefusals: readonly Finding[];
  /** The requests that one region has decided. In Azure, each would race between several write regions. */
  readonly decidedWrites: readonly Finding[];
  readonly injectedFaults: readonly Finding[];
  /** Why the figures may be too low. */
  readonly warnings: readonly string[];
}

/** The mean charge of the requests that were not throttled. */
export function unitsPerRequest({ requestUnits, requests, throttled }: CostFigures): number {
  return roundedUnits(requestUnits / Math.max(1, requests - throttled));
}

export function roundedUnits(units: number): number {
  return Math.round(units * 100) / 100;
}
