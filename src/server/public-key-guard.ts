import { type Directory, securityOf } from '../account/index.ts';
import type { Logger } from '../base/index.ts';
import { type StartOptions, WELL_KNOWN_KEY } from '../config/index.ts';
import { DataDirectoryError } from '../region/index.ts';

const LOOPBACK_HOST = /^(localhost|::1|127(\.\d+){3})$/i;

/**
 * Keeps a forgotten `--key` from opening a protected account to the network. Call it before any listener
 * opens. @throws DataDirectoryError
 */
export async function guardPublicKey(
  directory: Pick<Directory, 'state' | 'execute'>,
  {
    key,
    host,
    publicUrl,
    allowPublicKey,
  }: Pick<StartOptions, 'key' | 'host' | 'publicUrl' | 'allowPublicKey'>,
  logger: Logger,
): Promise<void> {
  if (key !== WELL_KNOWN_KEY) return rememberOwnKey(directory);
  const { hasHadOwnKey } = securityOf(directory.state);
  const isExposed = publicUrl !== undefined || !LOOPBACK_HOST.test(host);
  const address = publicUrl ?? host;
  if (isExposed && hasHadOwnKey && !allowPublicKey) {
    throw new DataDirectoryError(
      `this data directory has had its own key, and the public key would open it to all at ${address}; ` +
        'pass --key, or --allow-public-key',
    );
  }
  if (isExposed || hasHadOwnKey)
    logger.warn(`the server uses the public key, so every caller at ${address} has full access; see --key`);
}

/** Marks the account, and so its backups, as protected by a key that is not public. */
export async function rememberOwnKey(directory: Pick<Directory, 'state' | 'execute'>): Promise<void> {
  if (securityOf(directory.state).hasHadOwnKey) return;
  await directory.execute({ kind: 'changeSecurity', security: { hasHadOwnKey: true } });
}
