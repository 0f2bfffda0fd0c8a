/**
 * With `--objects`, a shard's leader moves old log entries and checkpoints from the log's database to object
 * storage. Entries go there in *packs*. In place of a moved checkpoint, the database keeps a *pointer*.
 */
import { DIRECTORY_PARTITION } from '../../account/index.ts';
import type { Logger } from '../../base/index.ts';
import { ObjectOutageError } from '../../log/index.ts';
import { parseCheckpointName } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { problemReporter } from '../cluster-error.ts';
import { Loop } from '../loop.ts';
import type { Leadership } from './log-home.ts';

const TICK_MS = 1_000;

const RULES = {
  // Never pack the account: every term begins by reading it, even during an outage of the object store.
  mayPack: (partition: number) => partition !== DIRECTORY_PARTITION,
  isFinal: (name: string) => parseCheckpointName(name)?.stage === 'checkpoint',
};

/**
 * Runs a term's offloader, if it has one. Call it once the shard's log has the current account, so that a
 * node of an older release refuses the log before it can meet a pointer.
 */
export function offload(
  { runtime, logger }: { readonly runtime: Runtime; readonly logger: Logger },
  name: string,
  { offloader }: Leadership,
): Loop | undefined {
  if (offloader === undefined) return undefined;
  offloader.enable(RULES);
  const report = problemReporter(logger, `${name}: moving data to object storage`);
  // The node reports an outage once for all its shards.
  const reportOwn = (error: unknown) => report(error instanceof ObjectOutageError ? undefined : error);
  return new Loop(runtime, TICK_MS, () => offloader.tick(), reportOwn);
}
