/**
 * The cache of verified signatures. It gets hits because dates have a resolution of a second, so writes,
 * queries and reads of hot items repeat their signatures.
 *
 * Entries are bytes in fixed slots. Strings would keep each request's whole head alive, and fill V8's old
 * generation, whose collections pause the server.
 */
import { NAME_HASH_SEED, nextNameHash } from '../../../base/index.ts';

const SLOTS = 8_192;
/** A slot has its signer's number plus one, then each text after its length. Longer ones are not kept. */
const SLOT_BYTES = 256;
/** A signature is a hash already, so its last characters choose the slot. */
const HASHED_LENGTH = 12;

/** All that decides whether a signature is valid. The last text is the authorization header. */
export type SignedTexts = readonly string[];

export class VerifiedSignatures {
  #slots: Uint8Array | undefined;

  /** The number that `add` got with the same texts; -1 if they are not in the cache. */
  signerOf(texts: SignedTexts): number {
    const slots = this.#slots;
    const start = slotOf(texts);
    if (slots === undefined || start < 0) return -1;
    let at = start + 1;
    for (const text of texts) {
      // The time does not tell how much of a signature is right.
      let difference = (slots[at++] as number) ^ text.length;
      for (let place = 0; place < text.length; place++)
        difference |= (slots[at++] as number) ^ text.charCodeAt(place);
      if (difference !== 0) return -1;
    }
    return (slots[start] as number) - 1;
  }

  add(texts: SignedTexts, signer: number): void {
    const start = slotOf(texts);
    if (start < 0) return;
    this.#slots ??= new Uint8Array(SLOTS * SLOT_BYTES);
    const slots = this.#slots;
    let at = start + 1;
    let bits = 0;
    for (const text of texts) {
      slots[at++] = text.length;
      for (let place = 0; place < text.length; place++) {
        const code = text.charCodeAt(place);
        bits |= code;
        slots[at++] = code;
      }
    }
    // A character that a byte cannot hold would make the entry stand for another text.
    slots[start] = bits > 0xff ? 0 : signer + 1;
  }

  clear(): void {
    this.#slots = undefined;
  }
}

/** The offset of the texts' slot; -1 if they do not fit into one. */
function slotOf(texts: SignedTexts): number {
  let size = 1;
  for (const text of texts) size += 1 + text.length;
  if (size > SLOT_BYTES) return -1;
  const header = texts[texts.length - 1] as string;
  let hash = NAME_HASH_SEED;
  for (let at = Math.max(0, header.length - HASHED_LENGTH); at < header.length; at++)
    hash = nextNameHash(hash, header.charCodeAt(at));
  return ((hash ^ (hash >>> 16)) & (SLOTS - 1)) * SLOT_BYTES;
}
