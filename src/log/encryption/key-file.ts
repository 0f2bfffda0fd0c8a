import { type Disk, type Runtime, readWholeFile } from '../../runtime/index.ts';
import { EncryptionKeyError, KEY_BYTES, Keyring } from './keyring.ts';

/**
 * Reads `--encryption-key-file`: a key in base64 on each line, the newest first. Without a path there are no
 * keys. @throws EncryptionKeyError, which quotes nothing from the file.
 */
export async function readKeyFile(
  { runtime, disk }: { readonly runtime: Pick<Runtime, 'uuid'>; readonly disk: Disk },
  path: string | undefined,
): Promise<Keyring> {
  if (path === undefined) return new Keyring(runtime, []);
  const refusal = (problem: string) => new EncryptionKeyError(`--encryption-key-file ${path} ${problem}`);
  const bytes = await readWholeFile(disk, path).catch((error: NodeJS.ErrnoException) => {
    throw refusal(`cannot be read: ${error.code ?? error.message}`);
  });
  const lines = bytes.toString().split('\n');
  const keys = lines.flatMap((line, index) => {
    const text = line.trim();
    if (text === '') return [];
    const key = Buffer.from(text, 'base64');
    if (key.length === KEY_BYTES && key.toString('base64') === text) return [key];
    throw refusal(`has no key of 32 bytes in base64 on line ${index + 1}; openssl rand -base64 32 makes one`);
  });
  if (keys.length === 0) throw refusal('has no key');
  return new Keyring(runtime, keys);
}
