/** The flags of the commands for a running server's regions, ranges, faults and report. */
import type { OptionTable } from './option.ts';
import { CLIENT_OPTIONS } from './options.ts';

export const FAULT_OPTIONS = {
  from: {
    type: 'text',
    placeholder: 'REGION',
    default: undefined,
    variable: false,
    help: 'The region at one end of a link.',
  },
  to: {
    type: 'text',
    placeholder: 'REGION',
    default: undefined,
    variable: false,
    help: 'The region at the other end.',
  },
  region: {
    type: 'text',
    placeholder: 'REGION',
    default: undefined,
    variable: false,
    help: 'The region to isolate, pause, skew or drift, or whose requests a rule strikes.',
  },
  direction: {
    type: 'choice',
    choices: ['both', 'one'],
    default: undefined,
    variable: false,
    help: 'Whether a cut stops both directions of the link.',
  },
  ms: {
    type: 'integer',
    placeholder: 'MS',
    min: -86_400_000,
    max: 86_400_000,
    default: undefined,
    variable: false,
    help: 'The delay, the retry time of a throttled request, or the skew of a clock.',
  },
  jitterMs: {
    type: 'integer',
    placeholder: 'MS',
    min: 0,
    max: 60_000,
    default: undefined,
    variable: false,
    help: 'The largest random time that is added to a delay.',
  },
  probability: {
    type: 'number',
    placeholder: 'P',
    min: 0,
    max: 1,
    default: undefined,
    variable: false,
    help: 'The share of frames that are duplicated or reordered, or of requests that a rule strikes.',
  },
  entriesPerSecond: {
    type: 'number',
    placeholder: 'N',
    min: 0.001,
    max: 1_000_000,
    default: undefined,
    variable: false,
    help: 'The rate of a throttled link.',
  },
  ppm: {
    type: 'integer',
    placeholder: 'PPM',
    min: -10_000,
    max: 10_000,
    default: undefined,
    variable: false,
    help: 'Clock drift, in parts per million.',
  },
  effect: {
    type: 'text',
    placeholder: 'EFFECT',
    default: undefined,
    variable: false,
    help: 'One of throttle, retry-with, gone, unavailable, timeout, delay, reset or lose-reply.',
  },
  count: {
    type: 'integer',
    placeholder: 'N',
    min: 1,
    max: 1_000_000_000,
    default: undefined,
    variable: false,
    help: 'The number of requests that a rule strikes.',
  },
  api: {
    type: 'text',
    placeholder: 'API',
    default: undefined,
    variable: false,
    help: 'Only requests of this API: nosql, mongo, cassandra, gremlin or table.',
  },
  container: {
    type: 'text',
    placeholder: 'NAME',
    default: undefined,
    variable: false,
    help: 'Only requests to this DATABASE/CONTAINER.',
  },
  operation: {
    type: 'text',
    placeholder: 'NAME',
    default: undefined,
    variable: false,
    help: 'Only this operation, such as read, query, write, create or patch.',
  },
  partitionKey: {
    type: 'text',
    placeholder: 'KEY',
    default: undefined,
    variable: false,
    help: 'Only requests that name this partition key: a value, or a JSON array.',
  },
  timeoutMs: {
    type: 'integer',
    placeholder: 'MS',
    min: 1,
    max: 3_600_000,
    default: undefined,
    variable: false,
    help: 'How long quiesce waits; 30000 unless given.',
  },
  all: { type: 'switch', default: false, variable: false, help: 'Remove every fault.' },
  force: {
    type: 'switch',
    default: false,
    variable: false,
    help: 'Wipe a region although no other has its data.',
  },
} as const satisfies OptionTable;

export const REPORT_OPTIONS = {
  format: {
    type: 'choice',
    choices: ['markdown', 'html', 'json'],
    default: undefined,
    variable: false,
    help: 'The form of the report; markdown unless given.',
  },
  budget: {
    type: 'text',
    placeholder: 'FILE',
    default: undefined,
    variable: false,
    help: 'Exit with 1 if the run exceeds a limit of this JSON file.',
  },
  baseline: {
    type: 'text',
    placeholder: 'FILE',
    default: undefined,
    variable: false,
    help: 'Exit with 1 if the run is worse than this earlier report in JSON.',
  },
  tolerance: {
    type: 'number',
    placeholder: 'PERCENT',
    min: 0,
    max: 1000,
    default: undefined,
    variable: false,
    help: 'How far request units may exceed the baseline; 10 unless given.',
  },
  reset: {
    type: 'switch',
    default: false,
    variable: false,
    help: 'After this report, start counting again.',
  },
  ...CLIENT_OPTIONS,
} as const satisfies OptionTable;

export const REGION_OPTIONS = {
  role: {
    type: 'choice',
    choices: ['read', 'write', 'read-write'],
    default: undefined,
    variable: false,
    help: 'The role of a new region. By default read-write in a multi-write account, and otherwise read.',
  },
  shard: {
    type: 'integer',
    placeholder: 'N',
    default: undefined,
    variable: false,
    min: 0,
    max: 4_095,
    help: 'In a cluster: apply offline, online or failover to this shard alone.',
  },
  force: {
    type: 'switch',
    default: false,
    variable: false,
    help: 'Remove an unreachable region, and lose its unreplicated writes.',
  },
} as const satisfies OptionTable;

export const HOME_OPTIONS = {
  none: {
    type: 'switch',
    default: false,
    variable: false,
    help: 'Remove the home or --merge. A container then follows its database.',
  },
  merge: {
    type: 'switch',
    default: false,
    variable: false,
    help: 'Keep every write local, also one with a condition, as Azure does.',
  },
  force: {
    type: 'switch',
    default: false,
    variable: false,
    help: 'Depose a home that cannot be reached. Its unconfirmed writes are cancelled.',
  },
} as const satisfies OptionTable;

/** What `orrery split`, `merge` and `move` take. */
export const RANGE_OPTIONS = {
  ...CLIENT_OPTIONS,
  endpoint: {
    type: 'text',
    placeholder: 'URL',
    default: undefined,
    variable: false,
    help: 'Global endpoint of the NoSQL API, which names the management endpoint.',
  },
  range: {
    type: 'text',
    placeholder: 'ID',
    default: undefined,
    variable: false,
    help: 'The range to split, to move, or to merge with the one above it; chosen by size unless given.',
  },
} as const satisfies OptionTable;

export const MOVE_OPTIONS = {
  ...RANGE_OPTIONS,
  shard: {
    type: 'integer',
    placeholder: 'N',
    default: undefined,
    variable: false,
    min: 0,
    max: 4_095,
    help: 'The shard to move the range to.',
  },
} as const satisfies OptionTable;

export const SHARDS_OPTIONS = {
  logGroup: {
    type: 'text',
    placeholder: 'NAME',
    default: undefined,
    variable: false,
    help: 'The log group of the new shards; for each the one with the fewest unless given.',
  },
  ...CLIENT_OPTIONS,
} as const satisfies OptionTable;
