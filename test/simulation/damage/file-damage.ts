import type { SeededRandom } from '../environment/seeded-random.ts';
import type { SimulatedDisk } from '../environment/simulated-disk.ts';
import { DATA } from './simulated-server.ts';

/** The stopped server's disk, and a copy of it from the middle of the story. */
export interface Scene {
  readonly disk: SimulatedDisk;
  readonly older: SimulatedDisk;
  readonly random: SeededRandom;
}

/** A set of files that holds all data by itself, or, for the log and the checkpoints, together. */
export type Part = 'account' | 'account-copy' | 'log' | 'checkpoints' | 'store';

interface Damage {
  readonly parts: readonly Part[];
  /** Whether the files that it leaves cannot show which writes they lack, so that a start may be refused. */
  readonly leavesDoubt?: true;
  /** Returns the files in which it has changed bytes. */
  strike(scene: Scene): string[];
}

const DATA_START = 4096;
const REGION = `${DATA}/regions/A`;

const folderOf = (part: Part) => (part.startsWith('account') ? `${DATA}/${part}` : `${REGION}/${part}`);
const filesOf = ({ disk }: Scene, part: Part, ending: string) =>
  disk.paths().filter((path) => path.startsWith(`${folderOf(part)}/`) && path.endsWith(ending));
const usedBytes = ({ disk }: Scene, path: string) =>
  disk.contents(path).findLastIndex((byte) => byte !== 0) + 1;
const segmentsOf = (scene: Scene, part: Part) =>
  filesOf(scene, part, '.segment').filter((path) => usedBytes(scene, path) > DATA_START);
const oneOf = ({ random }: Scene, paths: string[]) => (paths.length === 0 ? [] : [random.pick(paths)]);

/** Flips one bit of each file, between the offsets that `span` gives for its used length. */
function flip(scene: Scene, paths: string[], span = (used: number) => [0, used]): string[] {
  for (const path of paths) {
    const [from, to] = span(usedBytes(scene, path));
    scene.disk.flipBit(path, scene.random.integer(from, to - 1), scene.random.integer(0, 7));
  }
  return paths;
}

const groups = (used: number) => [DATA_START, used];
/** The last record and the confirmations after it. */
const tail = (used: number) => [Math.max(DATA_START, used - 400), used];

const inLog = (part: Part, pick: (segments: string[], scene: Scene) => string[], span): Damage => ({
  parts: [part],
  strike: (scene) => flip(scene, pick(segmentsOf(scene, part), scene), span),
});
const newest = (segments: string[]) => segments.slice(-1);
const any = (segments: string[], scene: Scene) => oneOf(scene, segments);

const older = (...parts: Part[]): Damage => ({
  parts,
  strike({ disk, older: copy }) {
    for (const part of parts) disk.putBack(folderOf(part), copy);
    return [];
  },
});

const lost = (part: Part): Damage => ({
  parts: [part],
  strike({ disk }) {
    disk.moveFolder(folderOf(part), undefined);
    return [];
  },
});

export const DAMAGES = {
  account: inLog('account', any, groups),
  accountTail: inLog('account', newest, tail),
  accountCopy: inLog('account-copy', any, groups),
  accountCopyTail: inLog('account-copy', newest, tail),
  logHead: inLog('log', (segments) => segments.slice(0, 1), groups),
  logMiddle: inLog('log', any, groups),
  logTail: inLog('log', newest, tail),
  logHeader: inLog('log', any, () => [0, 50]),
  logSegmentLost: {
    parts: ['log'],
    leavesDoubt: true,
    strike(scene) {
      for (const path of any(segmentsOf(scene, 'log'), scene)) scene.disk.lose(path);
      return [];
    },
  },
  run: { parts: ['store'], strike: (scene) => flip(scene, oneOf(scene, filesOf(scene, 'store', '.run'))) },
  allRuns: { parts: ['store'], strike: (scene) => flip(scene, filesOf(scene, 'store', '.run')) },
  manifest: { parts: ['store'], strike: (scene) => flip(scene, filesOf(scene, 'store', '.manifest')) },
  checkpoint: {
    parts: ['checkpoints'],
    strike: (scene) => flip(scene, oneOf(scene, filesOf(scene, 'checkpoints', '.checkpoint'))),
  },
  allCheckpoints: {
    parts: ['checkpoints'],
    strike: (scene) => flip(scene, filesOf(scene, 'checkpoints', '.checkpoint')),
  },
  olderAccount: older('account'),
  olderAccountCopy: older('account-copy'),
  olderAccounts: older('account', 'account-copy'),
  olderLog: { ...older('log'), leavesDoubt: true },
  olderCheckpoints: older('checkpoints'),
  olderStore: older('store'),
  lostAccount: lost('account'),
  lostLog: { ...lost('log'), leavesDoubt: true },
  lostCheckpoints: lost('checkpoints'),
  lostStore: lost('store'),
} satisfies Record<string, Damage>;

/** Kinds that only a story's own plot names. */
const SINGLED_OUT = {
  allTrailers: {
    parts: ['store'],
    strike: (scene) => flip(scene, filesOf(scene, 'store', '.run'), (used) => [used - 4, used]),
  },
  allCheckpointEnds: {
    parts: ['checkpoints'],
    strike: (scene) => flip(scene, filesOf(scene, 'checkpoints', '.checkpoint'), (used) => [used - 4, used]),
  },
} satisfies Record<string, Damage>;

export const ALL_DAMAGES = { ...DAMAGES, ...SINGLED_OUT };

export type DamageName = keyof typeof ALL_DAMAGES;

/** None, one or two kinds of damage. */
export function drawDamages(random: SeededRandom): DamageName[] {
  const names = Object.keys(DAMAGES) as DamageName[];
  const drawn = [
    ...new Set(Array.from({ length: random.pick([0, 1, 1, 2, 2, 2]) }, () => random.pick(names))),
  ];
  // A folder that is replaced after it was damaged would undo the damage.
  const isReplacement = (name: DamageName) => Number(/^(older|lost)/.test(name));
  return drawn.sort((a, b) => isReplacement(b) - isReplacement(a));
}
