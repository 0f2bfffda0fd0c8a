/**
 * A log in PostgreSQL can get encryption after it has stored plain checkpoints (*blobs*). This wrapper lets
 * both kinds exist side by side. It stores an encrypted (*sealed*) blob under its name plus a suffix, and
 * chooses the form on each call. The log's *data keys* are undefined until encryption is turned on.
 */
import { assert } from '../../base/index.ts';
import type { BlobStore } from '../blob-store.ts';
import { EncryptionKeyError, type Keyring } from './keyring.ts';
import { SealedBlobs } from './sealed-blobs.ts';

/** The name marks an encrypted blob, because users' items could imitate any mark in the content. */
const SUFFIX = '.sealed';

/** A stored blob's name as the region knows it. */
export function plainNameOf(stored: string): string {
  return stored.endsWith(SUFFIX) ? stored.slice(0, -SUFFIX.length) : stored;
}

/**
 * The blobs of a remote log. Those that begin once the log has data keys are encrypted, and earlier ones stay
 * plain. If a crash has left both forms of a name, the plain one counts.
 */
export function streamBlobs(stored: BlobStore, dataKeys: () => Keyring | undefined): BlobStore {
  const keyring = () => {
    const keys = dataKeys();
    assert(keys !== undefined, 'only a log with data keys has encrypted blobs');
    return keys;
  };
  const sealed = new SealedBlobs(stored, {
    seal: (content, context) => keyring().seal(content, context),
    open: (bytes, context) => keyring().open(bytes, context),
  });
  const isSealed = async (name: string) => dataKeys() !== undefined && (await stored.size(name)) === 0;
  return {
    async list() {
      const names = await stored.list();
      // Read as plain, such a checkpoint would seem damaged, and be deleted.
      if (dataKeys() === undefined && names.some((name) => name.endsWith(SUFFIX)))
        throw new EncryptionKeyError('the log has encrypted checkpoints, but no data keys');
      return [...new Set(names.map(plainNameOf))].sort();
    },
    size: async (name) => ((await isSealed(name)) ? sealed.size(name + SUFFIX) : stored.size(name)),
    read: async (name, offset, length) =>
      (await isSealed(name)) ? sealed.read(name + SUFFIX, offset, length) : stored.read(name, offset, length),
    async write(name, offset, bytes) {
      if (offset === 0 && dataKeys() !== undefined) await stored.remove(name);
      if (await isSealed(name)) await sealed.write(name + SUFFIX, offset, bytes);
      else await stored.write(name, offset, bytes);
    },
    sync: async (name) => ((await isSealed(name)) ? sealed.sync(name + SUFFIX) : stored.sync(name)),
    async rename(from, to) {
      if (await isSealed(from)) {
        await sealed.rename(from + SUFFIX, to + SUFFIX);
        return stored.remove(to);
      }
      await stored.rename(from, to);
      if (dataKeys() !== undefined) await sealed.remove(to + SUFFIX);
    },
    async remove(name) {
      if (dataKeys() !== undefined) await sealed.remove(name + SUFFIX);
      await stored.remove(name);
    },
  };
}
