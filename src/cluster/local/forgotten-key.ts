/**
 * Without `--key`, a local cluster uses a well-known key that is public. The cluster's folder (`workspace`)
 * keeps a mark once it has run with a key of its own, so that a later start without one can warn.
 */
import { WELL_KNOWN_KEY } from '../../config/index.ts';
import type { Workspace } from './workspace.ts';

const MARK = 'has had its own key';

/** `cluster up` takes its key from the flags at every start, so a forgotten `--key` opens the cluster. */
export async function warnOfForgottenKey(workspace: Workspace): Promise<void> {
  const { flags, logger } = workspace.options;
  if (flags.start.key !== WELL_KNOWN_KEY) await workspace.keep(MARK, () => true);
  else if (workspace.hasKept(MARK))
    logger.warn(
      'this cluster has had its own key and now uses the public one, so every local caller has full access ' +
        'and its own keys are refused; start it with the same --key as before',
    );
}
