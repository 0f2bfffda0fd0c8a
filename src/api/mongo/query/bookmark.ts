/**
 * Lets the scan behind a cursor stop between two pages on one node, and go on from there on another. The scan
 * ends as if it had no more pages, so the steps above it give up the documents that they hold. The other node
 * runs the same command, but reads the remaining pages in place of a plan of its own.
 */
import type { ScanRequest, SortedRequest } from '../../../engine/index.ts';
import { MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';

/** Where a scan goes on, as plain data. */
export type ScanPlace =
  | { readonly kind: 'paths'; readonly request: ScanRequest }
  | {
      readonly kind: 'sorted';
      readonly request: SortedRequest;
      readonly continuation: string;
      /** The numbers of the items that the scan has returned. */
      readonly seen: Set<number>[];
    }
  | { readonly kind: 'tail'; readonly etag: string; readonly skip: number; readonly limit: number };

export interface Stop {
  readonly place: ScanPlace;
  readonly containerRid: string | undefined;
}

export interface Start extends Stop {
  /** How many results the command has given before `place`. */
  readonly resultCount: number;
  /** The command's `$$NOW`. */
  readonly nowMs: number;
}

export class Bookmark {
  readonly start: Start | undefined;
  /** Whether the scan should stop. Set it only after a first result, when every `skip` is used up. */
  isWanted = false;
  /** Undefined unless the scan has stopped early. */
  stop: Stop | undefined;

  constructor(start?: Start) {
    this.start = start;
  }

  /** @throws MongoError if the scan has begun in another collection. */
  placeIn(collection: Collection | undefined): ScanPlace | undefined {
    if (this.start !== undefined && this.start.containerRid !== collection?.record.rid)
      throw new MongoError('QueryPlanKilled', 'The collection was dropped or renamed');
    return this.start?.place;
  }

  /** Whether the scan must end here. */
  stopsAt(collection: Collection | undefined, place: ScanPlace): boolean {
    if (this.isWanted) this.stop = { place, containerRid: collection?.record.rid };
    return this.isWanted;
  }
}
