/** How the messages of calls are written into frames. See decision 156. */
import { deserialize, serialize } from 'node:v8';
import { ByteReader, ByteWriter, readValue, writeValue } from '../../base/index.ts';

/** A call (a *question*), or the reply with the same number. */
export interface CallMessage {
  readonly id: number;
  readonly question?: unknown;
  readonly answer?: unknown;
  /** In place of an answer that could not be sent. */
  readonly isUnsendable?: true;
}

/** Both methods throw for what they cannot handle. A frame holds one message, or a batch of them. */
export interface CallEncoding<Content = CallMessage> {
  encode(content: Content): Uint8Array;
  decode(frame: Buffer): CallMessage | readonly CallMessage[];
}

export type BatchEncoding = CallEncoding<CallMessage | readonly CallMessage[]>;

/** The first two bytes of a frame of values. A change of the value codec needs a new version. */
const VALUES_MARK = 0xfe;
const VALUES_VERSION = 1;
/** The first byte of what `v8.serialize` writes. */
const V8_MARK = 0xff;

/** Carries any value that `writeValue` can write. */
export const VALUE_CALLS: BatchEncoding = {
  encode(content) {
    const writer = new ByteWriter().u8(VALUES_MARK).u8(VALUES_VERSION);
    writeValue(writer, content);
    return writer.take();
  },
  decode(frame) {
    if (frame[0] !== VALUES_MARK || frame[1] !== VALUES_VERSION)
      throw new RangeError(`a frame has the unknown encoding ${frame.toString('hex', 0, 2)}`);
    return checked(readValue(new ByteReader(frame, 2)));
  },
};

/** Only for answers: a node of cluster version 3 calls in this encoding until it has an account. */
const V8_CALLS: BatchEncoding = { encode: serialize, decode: (frame) => checked(deserialize(frame)) };

/** The encoding in which a frame was written, and so that of its answer. */
export function encodingOf(frame: Buffer): BatchEncoding {
  return frame[0] === V8_MARK ? V8_CALLS : VALUE_CALLS;
}

function checked(content: unknown): CallMessage | readonly CallMessage[] {
  // Unlike `every`, `findIndex` visits the holes of a sparse array.
  const isValid = Array.isArray(content)
    ? content.findIndex((one) => !isMessage(one)) < 0
    : isMessage(content);
  if (!isValid) throw new RangeError('a frame holds no call');
  return content as CallMessage | readonly CallMessage[];
}

/** The id is echoed, so any value but a number could make the answer exceed the size of a frame. */
function isMessage(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'id' in value && typeof value.id === 'number';
}
