/**
 * Turns a node's --log and --log-group into the homes of its shards' logs, and watches their databases.
 *
 * A *log group* is a replicated database that stores the logs of several shards. `--log` names the default
 * group, and each `--log-group` a further one. A *log home* is the place of one shard's log in its group.
 */
import { DEFAULT_LOG_GROUP } from '../../account/index.ts';
import type { Logger } from '../../base/index.ts';
import type { Durability } from '../../log/index.ts';
import type { AccountNodeOptions } from '../account-node-options.ts';
import type { LogGroups } from '../logs/log-groups.ts';
import { type EngineWatch, watchEngine } from './engine-watch.ts';
import { type HomeContext, logHomes } from './homes.ts';

export interface OpenLogGroups {
  readonly options: Pick<AccountNodeOptions, keyof LogGroups | 'logHealthOf'>;
  close(): void;
}

/** `further` has the URL of each `--log-group`. */
export async function openLogGroups(
  context: HomeContext & { readonly logger: Logger },
  url: string,
  further: ReadonlyMap<string, string>,
  durability: Durability,
): Promise<OpenLogGroups> {
  const logGroups = new Map<string, LogGroups['shardHome']>();
  const watches = new Map<string, EngineWatch | undefined>();
  watches.set(DEFAULT_LOG_GROUP, await watchEngine(context, url, durability, 'log'));
  for (const [name, groupUrl] of further) {
    logGroups.set(name, await logHomes(context, groupUrl, durability));
    watches.set(name, await watchEngine(context, groupUrl, durability, 'log', `log group ${name}: `));
  }
  return {
    options: {
      shardHome: await logHomes(context, url, durability),
      logGroups,
      logHealthOf: (group) => watches.get(group)?.latest,
    },
    close() {
      for (const watch of watches.values()) watch?.close();
    },
  };
}
