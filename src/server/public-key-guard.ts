import { type Directory, securityOf } from '../account/index.ts';
import type { Logger } from '../base/index.ts';
import { type StartOptions, WELL_KNOWN_KEY } from '../config/index.ts';
import { DataDirectoryError } from '../region/index.ts';

const LOOPBACK_HOST = /^(localhost|::1|127(\.\d+){3})$/i;

export const KEY_DOWNGRADE_REFUSAL =
  'this data has had its own key, and the public key would open it to every caller; ' +
  'pass --key, or --allow-key-downgrade';

/**
 * Keeps a forgotten `--key` from opening a protected account, and says whom the public key admits. Call it
 * before any listener opens. @throws DataDirectoryError
 */
export async function guardPublicKey(
  directory: Pick<Directory, 'state' | 'execute'>,
  options: Pick<StartOptions, 'key' | 'host' | 'publicUrl' | 'allowKeyDowngrade' | 'settings'>,
  logger: Logger,
): Promise<void> {
  const { key, host, publicUrl, allowKeyDowngrade, settings } = options;
  if (key !== WELL_KNOWN_KEY) return rememberOwnKey(directory);
  if (securityOf(directory.state).hasHadOwnKey && !allowKeyDowngrade)
    throw new DataDirectoryError(KEY_DOWNGRADE_REFUSAL);
  if (publicUrl === undefined && LOOPBACK_HOST.test(host)) return;
  logger.warn(
    settings.remoteClients === 'refused'
      ? 'the server has the public key, so it serves only direct loopback callers; ' +
          'pass --key, or --allow-public-key'
      : `the server has the public key, so every caller at ${publicUrl ?? host} can use its data; see --key`,
  );
}

/** Marks the account, and so its backups, as protected by a key that is not public. */
export async function rememberOwnKey(directory: Pick<Directory, 'state' | 'execute'>): Promise<void> {
  if (securityOf(directory.state).hasHadOwnKey) return;
  await directory.execute({ kind: 'changeSecurity', security: { hasHadOwnKey: true } });
}
