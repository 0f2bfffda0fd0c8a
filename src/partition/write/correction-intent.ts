/**
 * An *intent* is a write that has no id or time yet. The partition assigns those (the `Stamp`) when it logs
 * the write, and then calls `render` for the item's text with its system properties.
 */
import { unixMs } from '../../causality/index.ts';
import type { Correction, StoredPut } from '../../merge/index.ts';
import { formatEtag, withSystemProperties } from '../../resource/index.ts';
import type { PutIntent, Stamp } from './intent.ts';

/**
 * The write that logs a *correction*: a patch that the region has derived by itself to repair the result of a
 * merge. It keeps the visible version's time to live and conflict settings.
 */
export function correctionIntent(visible: StoredPut, correction: Correction): PutIntent {
  const { rid, self, edits, program, cancels, isCompaction } = correction;
  const text = Buffer.from(correction.text);
  const render = (stamp: Stamp): Buffer =>
    withSystemProperties(text, {
      rid,
      self,
      etag: formatEtag(stamp),
      ts: Math.floor(unixMs(stamp.time) / 1000),
    });
  const { priority, keeps, contestsDeletes, isUnindexed } = visible;
  const { ttl } = 'ttl' in correction ? correction : visible;
  return {
    kind: 'put',
    render,
    priority,
    ttl,
    keeps,
    contestsDeletes,
    isUnindexed,
    edits,
    update: program && { program, cancels, isCompaction },
  };
}
