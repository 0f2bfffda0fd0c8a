/** Waits for index builds. Every region builds its own indexes, and counts as one member of a quorum. */
import { clusterVersionOf, majorityOf, servingRegions } from '../../../account/index.ts';
import { assert } from '../../../base/index.ts';
import { waitUntil } from '../../../runtime/index.ts';
import { fail, toNumber } from '../bson/index.ts';
import type { Operation } from '../operation.ts';
import type { Namespace } from './namespace.ts';

const POLL_MS = 10;
/** Without a quorum, a longer build continues in the background; queries scan until it ends. */
const WAIT_MS = 30_000;
/** The size of MongoDB's largest replica set. */
const MEMBERS_MAX = 50;
/** The cluster version from which a region tells others how far its build is. */
const QUORUM_VERSION = 4;

/** How many regions must have built the indexes of `createIndexes`. */
export function commitQuorumOf(operation: Operation): number {
  const count = regionCountOf(operation);
  if (count > 1 && clusterVersionOf(operation.services.engine.account) < QUORUM_VERSION)
    fail('UnsatisfiableCommitQuorum', 'A commitQuorum of several regions needs the upgrade to be complete');
  return count;
}

function regionCountOf(operation: Operation): number {
  const quorum = operation.value('commitQuorum');
  const members = servingRegions(operation.services.engine.account).length;
  if (quorum === 'majority') return majorityOf(members);
  if (quorum === 'votingMembers') return members;
  if (
    quorum === '' ||
    (typeof quorum !== 'string' && (toNumber(quorum) < 0 || toNumber(quorum) > MEMBERS_MAX))
  )
    fail('FailedToParse', `commitQuorum must be a name, or a number from 0 to ${MEMBERS_MAX}`);
  if (typeof quorum === 'string')
    fail('UnknownReplWriteConcern', `No write concern mode named '${quorum}' exists`);
  const count = operation.count('commitQuorum') ?? 1;
  if (count > members)
    fail(
      'UnsatisfiableCommitQuorum',
      `The commitQuorum needs ${count} regions, and the account has ${members}`,
    );
  return count;
}

/** Waits until this region, and others up to `regionCount`, have built the collection's indexes. */
export async function awaitBuild(operation: Operation, path: Namespace, regionCount: number): Promise<void> {
  const { engine, runtime, forwarder } = operation.services;
  const percents = new Map<string, number>();
  const note = (region: string, percent: number): void => {
    if (percent > (percents.get(region) ?? 0)) operation.noteProgress();
    percents.set(region, percent);
  };
  const isOver = async (): Promise<boolean> => {
    const { indexPercent } = await engine.resources.usage(path);
    note(engine.region, indexPercent);
    if (regionCount <= 1) return indexPercent >= 100 || runtime.nowMs() - operation.startedMs >= WAIT_MS;
    assert(forwarder !== undefined, 'an API with several regions has a forwarder');
    if (indexPercent < 100) return false;
    const timeoutMs = operation.remainingMs;
    return operation.interruption.race(
      forwarder.quorums.haveIndexes(path, { size: regionCount, timeoutMs }, note),
    );
  };
  await waitUntil(runtime, isOver, { pollMs: POLL_MS, afterSleep: () => operation.pause() });
}
