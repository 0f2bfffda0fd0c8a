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
  const { hasHadOwnKey } = securityOf(directory.state);
  if (key !== WELL_KNOWN_KEY) {
    if (!hasHadOwnKey) await directory.execute({ kind: 'changeSecurity', security: { hasHadOwnKey: true } });
    return;
  }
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
