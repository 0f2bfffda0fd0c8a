/** The state of regions and links, as the map and its tables show it. */
import type { Fault, Region, Topology } from '../api/types.ts';
import { formatMs } from '../ui/format.ts';
import type { Tone } from '../ui/parts.tsx';

export interface Health {
  tone: Tone;
  text: string;
}

export interface Link {
  name: string;
  from: string;
  to: string;
  health: Health;
  /** The larger lag of the two directions. */
  lagMs?: number;
  roundTripMs?: number;
  faults: Fault[];
}

const LAGGING_MS = 1000;
const PHASES = { joining: 'Joining', leaving: 'Leaving', offline: 'Offline' };

export function regionHealth(
  { name, status, isRunning, peers }: Region,
  { regions, faults }: Topology,
): Health {
  const hasFault = (kind: string) => faults?.some((fault) => fault.kind === kind && fault.region === name);
  if (status !== 'online') return { tone: status === 'offline' ? 'bad' : 'warn', text: PHASES[status] };
  if (hasFault('pause')) return { tone: 'warn', text: 'Paused' };
  if (!isRunning) return { tone: 'bad', text: 'Down' };
  // A region whose peers are all down, or cut off themselves, is not the one in trouble.
  const isReachable = (other: Region) =>
    other.name !== name && other.isRunning && !faults?.some(({ region }) => region === other.name);
  const isAlone =
    peers.length > 0 && !peers.some(({ isConnected }) => isConnected) && regions.some(isReachable);
  return hasFault('isolate') || isAlone
    ? { tone: 'warn', text: 'Isolated' }
    : { tone: 'good', text: 'Healthy' };
}

export const ROLE_NAMES = { readWrite: 'Read and write', write: 'Write only', read: 'Read only' } as const;

export function roleOf({ role }: Region): string {
  return ROLE_NAMES[role];
}

function linkHealth(faults: Fault[], ends: Region['peers'], lagMs: number): Health {
  if (faults.some(({ kind }) => kind === 'cut' || kind === 'isolate')) return { tone: 'bad', text: 'Cut' };
  const delay = faults.find(({ kind }) => kind === 'delay');
  if (delay) return { tone: 'warn', text: `Delayed ${formatMs(delay.ms)}` };
  if (!ends.some(({ isConnected }) => isConnected))
    return { tone: 'plain', text: ends.some(({ isRelayed }) => isRelayed) ? 'Relayed' : 'Not connected' };
  if (faults.length > 0) return { tone: 'warn', text: 'Degraded' };
  return lagMs > LAGGING_MS ? { tone: 'warn', text: 'Lagging' } : { tone: 'good', text: 'Connected' };
}

function linkBetween(one: Region, other: Region, all: Fault[]): Link {
  const isEnd = (name?: string) => name === one.name || name === other.name;
  const faults = all.filter(({ kind, region, from, to }) =>
    kind === 'isolate' ? isEnd(region) : isEnd(from) && isEnd(to),
  );
  const ends = [...one.peers, ...other.peers].filter(({ region }) => isEnd(region));
  const lagMs = Math.max(0, ...ends.map(({ lag }) => lag.ms));
  const connected = ends.filter(({ isConnected }) => isConnected);
  const roundTripMs = connected[0]?.roundTripMs ?? connected[1]?.roundTripMs ?? undefined;
  const health = linkHealth(faults, ends, lagMs);
  return {
    name: `${one.name} – ${other.name}`,
    from: one.name,
    to: other.name,
    health,
    ...(ends.length > 0 && { lagMs }),
    // The ends of a cut link take a while to notice, and report their last round trip until then.
    ...(health.tone !== 'bad' && { roundTripMs }),
    faults,
  };
}

/** One link for each pair of regions. */
export function linksOf({ regions, faults }: Topology): Link[] {
  const sorted = regions.toSorted((a, b) => a.name.localeCompare(b.name));
  return sorted.flatMap((one, index) =>
    sorted.slice(index + 1).map((other) => linkBetween(one, other, faults ?? [])),
  );
}
