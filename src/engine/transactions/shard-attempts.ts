/** The core of `WriteAttempts`: a shard runs work or replays a draft, on one logical partition or several. */

import { transact } from '../attempts/model-writes.ts';
import type { Item } from '../model-operations.ts';
import { replaySteps } from '../writes/draft.ts';
import type { WriteAttempts } from '../writes/write-interfaces.ts';
import { type JointOptions, transactMany } from './joint-writes.ts';

export function shardAttempts(options: JointOptions): WriteAttempts {
  const attempt: WriteAttempts['attempt'] = (scope, work) =>
    'others' in scope ? transactMany(options, scope, work) : transact(options, scope, work);
  return {
    attempt,
    // If the replay is overtaken, its next run finds the corrections. The draft's maker has the queue.
    replay: (scope, draft) =>
      options.items.yieldingWrites.contention.repeat({}, async (contender) => {
        const written = new Map<number, Item | undefined>();
        const head = await attempt(scope, {
          contender,
          steps: (parts) => replaySteps(scope, draft, parts, written),
        });
        return { written, ...head };
      }),
  };
}
