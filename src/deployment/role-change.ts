/** Changes the role of one region, and waits between the steps for what makes the change safe. */
import {
  applyCommand,
  type Command,
  type Directory,
  type RegionRole,
  servingRegions,
  writeRegions,
} from '../account/index.ts';
import type { RegionStatus } from '../api/management/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { hasAllOf, lacksRangesOf } from '../region/index.ts';
import { type Polling, rehearse } from './rehearsal.ts';

export interface RoleChangeOptions extends Polling {
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  readonly region: string;
  readonly role: RegionRole;
  /** See `Handovers.executePlanned`. */
  readonly executePlanned: (command: Command) => Promise<unknown>;
}

/** The longest wait between the steps. A region that loses its write role refuses writes meanwhile. */
const WAIT_MS = 5_000;

/** @throws DatabaseError `ServiceUnavailable` if a region is down or lags. The role then stays as it was. */
export async function changeRole(options: RoleChangeOptions): Promise<void> {
  const { directory, region, role } = options;
  const wasWriter = writeRegions(directory.state).some(({ name }) => name === region);
  const begin = { kind: 'beginRoleChange', region, role } as const;
  if (wasWriter && role === 'read') {
    applyCommand(directory.state, begin);
    const into = writeRegions(directory.state).flatMap(({ name }) => (name === region ? [] : name));
    const refusal = `The role of '${region}' was not changed`;
    await rehearse(options, { from: region, into, timeoutMs: WAIT_MS, refusal });
  }
  await options.executePlanned(begin);
  try {
    if (wasWriter && role === 'read') await drain(options);
    else if (!wasWriter && role !== 'read') await announce(options);
    await directory.execute({ kind: 'completeRoleChange', region });
  } catch (error) {
    await directory.execute({ kind: 'cancelRoleChange', region });
    throw error;
  }
}

/**
 * Waits until the other write regions have the region's writes, so that its clients find them there. When
 * time is up, the write region that the global endpoints will lead to is enough.
 */
async function drain({ runtime, directory, region, ask, pause }: RoleChangeOptions): Promise<void> {
  const { revision } = directory.state;
  const deadlineMs = runtime.monotonicMs() + WAIT_MS;
  let goal: RegionStatus | undefined;
  for (;;) {
    if (goal === undefined) {
      const [own] = await ask([region]);
      // A wiped region does not know its own writes until it has caught up.
      if (own?.isServing && own.isSettled && own.revision >= revision) goal = own;
    }
    const names = writeRegions(directory.state).flatMap(({ name }) => (name === region ? [] : name));
    const others = await ask(names);
    const written = goal;
    const whole = others.filter((other) => written !== undefined && hasAllOf(other, written));
    if (whole.length === names.length) return;
    if (runtime.monotonicMs() >= deadlineMs) {
      if (whole.length > 0 && whole[0] === others[0]) return;
      throw unchanged(region, written === undefined ? 'it does not answer' : 'the next write region lags');
    }
    // The goal is useless if it names a range that has been split since.
    if (written !== undefined && others.some((other) => lacksRangesOf(other, written))) goal = undefined;
    await pause();
  }
}

/** At BoundedStaleness, every region must know of a new write region before that one writes. */
async function announce({ runtime, directory, region, ask, pause }: RoleChangeOptions): Promise<void> {
  const { revision, consistency } = directory.state;
  const deadlineMs = runtime.monotonicMs() + WAIT_MS;
  const isBounded = consistency.level === 'BoundedStaleness';
  const names = isBounded ? servingRegions(directory.state).map(({ name }) => name) : [region];
  for (;;) {
    const informed = (await ask(names)).filter((status) => status.revision >= revision);
    const silent = names.find((name) => !informed.some((status) => status.region === name));
    if (silent === undefined) return;
    if (runtime.monotonicMs() >= deadlineMs) throw unchanged(region, `'${silent}' does not answer`);
    await pause();
  }
}

function unchanged(region: string, reason: string): DatabaseError {
  return new DatabaseError('ServiceUnavailable', `The role of '${region}' was not changed: ${reason}.`);
}
