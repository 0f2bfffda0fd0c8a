/**
 * Without `--key`, a local cluster uses a well-known key that is public. The cluster's folder (`workspace`)
 * keeps a mark once it has run with a key of its own, so that a later start without one is refused.
 */
import { WELL_KNOWN_KEY } from '../../config/index.ts';
import { KEY_DOWNGRADE_REFUSAL } from '../../server/index.ts';
import { ClusterError } from '../cluster-error.ts';
import type { Workspace } from './workspace.ts';

const MARK = 'has had its own key';

/** `cluster up` takes its key from the flags at every start. @throws ClusterError */
export async function refuseForgottenKey(workspace: Workspace): Promise<void> {
  const { key, allowKeyDowngrade } = workspace.options.flags.start;
  if (key !== WELL_KNOWN_KEY) await workspace.keep(MARK, () => true);
  else if (workspace.hasKept(MARK) && !allowKeyDowngrade) throw new ClusterError(KEY_DOWNGRADE_REFUSAL);
}
