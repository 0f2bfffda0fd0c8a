/**
 * Each remote log and each backup has random *data keys* of its own. It stores them *wrapped*: sealed with
 * one key of the operator's file. A rotation wraps them anew, and so rewrites no data.
 */
import { createHash } from 'node:crypto';
import type { Runtime } from '../../runtime/index.ts';
import { EncryptionKeyError, KEY_BYTES, Keyring, keyIdOf, MissingKeyError } from './keyring.ts';

const CONTEXT = 'data keys';

export interface DataKeys {
  readonly keyring: Keyring;
  readonly wrapped: Buffer;
  /** The id of the file's key that opens `wrapped`. */
  readonly wrappedBy: string;
}

/** `subject` names the log or backup in an error. @throws EncryptionKeyError */
export function unwrapDataKeys(
  runtime: Pick<Runtime, 'uuid'>,
  fileKeys: Keyring,
  wrapped: Buffer,
  subject: string,
): DataKeys {
  let bytes: Buffer | undefined;
  try {
    bytes = fileKeys.open(wrapped, CONTEXT);
  } catch (error) {
    if (!(error instanceof MissingKeyError)) throw error;
    const { ids } = fileKeys;
    const lack = ids.length === 0 ? 'is not given' : `has only ${ids.join(', ')}`;
    throw new EncryptionKeyError(
      `${subject} is encrypted with the key ${error.keyId}, but --encryption-key-file ${lack}`,
    );
  }
  if (bytes === undefined) throw new EncryptionKeyError(`the data keys of ${subject} have been altered`);
  const keys: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += KEY_BYTES) keys.push(bytes.subarray(at, at + KEY_BYTES));
  return { keyring: new Keyring(runtime, keys), wrapped, wrappedBy: keyIdOf(wrapped) };
}

/**
 * Wraps the data keys with the file's key `id`. It adds a data key for later writes, so that the former key
 * and an old copy of the wrapped keys do not open those.
 */
export function rotateDataKeys(
  runtime: Pick<Runtime, 'uuid'>,
  fileKeys: Keyring,
  id: string,
  before: DataKeys | undefined,
): DataKeys {
  const keys = [newKey(runtime), ...(before?.keyring.keys ?? [])];
  const wrapper = new Keyring(runtime, fileKeys.keys.slice(fileKeys.ids.indexOf(id)));
  const wrapped = wrapper.seal(Buffer.concat(keys), CONTEXT);
  return { keyring: new Keyring(runtime, keys), wrapped, wrappedBy: keyIdOf(wrapped) };
}

export function newKey(runtime: Pick<Runtime, 'uuid'>): Buffer {
  // Three random GUIDs have 366 bits from the system's secure generator.
  return createHash('sha256').update(`${runtime.uuid()}${runtime.uuid()}${runtime.uuid()}`).digest();
}

/** Whether the file lists the key `id` before the one that wraps the data keys. Rotation never goes back. */
export function isRotationDue({ ids }: Keyring, id: string, current: DataKeys | undefined): boolean {
  const place = current === undefined ? -1 : ids.indexOf(current.wrappedBy);
  return place < 0 || ids.indexOf(id) < place;
}
