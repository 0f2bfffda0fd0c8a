import { memoryCap } from '../../base/index.ts';

const MIB = 2 ** 20;

/** Byte limits on values and traversals apply to estimates; see `weigh`. */
export const LIMITS = {
  unauthenticatedBytes: 8 * MIB,
  /** The most that is decoded of a message before sign-in. */
  handshakeBytes: 65_536,
  /** The maps, lists and other compound values of one request. */
  containers: 500_000,
  steps: 1_000,
  nesting: 100,
  timeoutMs: 30_000,
  requestedTimeoutMs: 600_000,
  valueBytes: 32 * MIB,
  traversalBytes: 256 * MIB,
  get regionBytes(): number {
    return memoryCap('traversals');
  },
  /** The part of `regionBytes` that the hop cache may take. */
  get cacheBytes(): number {
    return memoryCap('hopCache');
  },
  requestsPerConnection: 128,
  /** How often a request or a step is attempted before a write conflict reaches the client. */
  attempts: 32,
} as const;

/** The lower limits of Azure Cosmos DB, which `--strict` applies. */
export const SERVICE_LIMITS = { scriptBytes: 65_536, steps: 400, loops: 32 } as const;
