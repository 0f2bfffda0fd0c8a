import { cells, claims, counterColumns, slices } from './features/cassandra.ts';
import {
  carts,
  counters,
  expiry,
  lifecycles,
  resets,
  switches,
  transfers,
  uniqueNames,
} from './features/documents.ts';
import { hops } from './features/gremlin.ts';
import { capped, copies, retries, searches, upserts, withStream } from './features/mongo.ts';
import { ranked, withFeed, withIndex } from './features/nosql.ts';
import { entities } from './features/table.ts';

/** By the name of its container: a feature's API, and the function that makes it for one run. */
export const FEATURES = {
  sqlLifecycles: ['sql', withIndex(lifecycles, '/last')],
  sqlCounters: ['sql', withFeed(counters)],
  sqlResets: ['sql', resets],
  sqlCarts: ['sql', carts],
  sqlNames: ['sql', withIndex(uniqueNames, '/name')],
  sqlTransfers: ['sql', transfers],
  sqlExpiry: ['sql', withIndex(expiry, '/ttl')],
  sqlRanked: ['sql', ranked],
  mongoLifecycles: ['mongo', withStream(lifecycles)],
  mongoCounters: ['mongo', counters],
  mongoSwitches: ['mongo', switches],
  mongoCarts: ['mongo', withStream(carts)],
  mongoNames: ['mongo', withStream(uniqueNames)],
  mongoTransfers: ['mongo', transfers],
  mongoExpiry: ['mongo', expiry],
  mongoUpserts: ['mongo', upserts],
  mongoRetries: ['mongo', retries],
  mongoCapped: ['mongo', capped],
  mongoCopies: ['mongo', copies],
  mongoSearches: ['mongo', searches],
  slices: ['cassandra', slices],
  cells: ['cassandra', cells],
  counters: ['cassandra', counterColumns],
  claims: ['cassandra', claims],
  hops: ['gremlin', hops],
  entities: ['table', entities],
} as const;
