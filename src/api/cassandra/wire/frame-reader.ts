/** Splits the input of a connection into frames. From protocol version 5 on, they arrive inside segments. */
import { ByteQueue } from './byte-queue.ts';
import { violation } from './requests.ts';
import { takeSegment } from './segments.ts';

export const HEADER_BYTES = 9;
export const SEGMENTED_VERSION = 5;
const VERSION_MIN = 3;

export interface SavedInput {
  readonly version: number;
  /** In base64: the bytes of an incomplete frame or segment, and of a frame that spans segments. */
  readonly input: string;
  readonly payloads: string;
}

export class FrameReader {
  readonly #input = new ByteQueue();
  readonly #versionMax: number;
  /**
   * Where frames are read from: the raw input at first, and the segments' payloads once the client sends
   * segments.
   */
  #frames = this.#input;
  #isCompressed = false;
  #isStarted = false;
  /**
   * The version of the last valid header. Errors use it too, and a refused driver retries with that version.
   */
  version = 4;
  /** The stream of the frame that is being read. */
  stream = 0;

  constructor(versionMax: number) {
    this.#versionMax = versionMax;
  }

  push(data: Buffer): void {
    this.#input.push(data);
  }

  /** Notes that the last frame was a valid STARTUP, which settles the framing. Later calls do nothing. */
  start(isCompressed: boolean): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    this.#isCompressed = isCompressed;
    if (this.version >= SEGMENTED_VERSION) this.#frames = new ByteQueue();
  }

  save(): SavedInput {
    const payloads = this.#frames === this.#input ? '' : this.#frames.toBase64();
    return { version: this.version, input: this.#input.toBase64(), payloads };
  }

  /** `started` is undefined before STARTUP. */
  restore({ version, input, payloads }: SavedInput, started: { isCompressed: boolean } | undefined): void {
    this.version = version;
    if (started !== undefined) this.start(started.isCompressed);
    this.#frames.push(Buffer.from(payloads, 'base64'));
    this.#input.push(Buffer.from(input, 'base64'));
  }

  /**
   * Undefined until a whole frame has arrived. Segments are opened one at a time, so that compressed input
   * takes no more memory than one frame.
   * @throws CqlError `protocol` if no further frame can be found.
   */
  next(bodyBytesMax: number): Buffer | undefined {
    for (;;) {
      const frame = this.#takeFrame(bodyBytesMax);
      if (frame !== undefined || this.#frames === this.#input) return frame;
      const payload = takeSegment(this.#input, this.#isCompressed, HEADER_BYTES + bodyBytesMax);
      if (payload === undefined) return undefined;
      this.#frames.push(payload);
    }
  }

  #takeFrame(bodyBytesMax: number): Buffer | undefined {
    const version = this.#frames.peek(1)?.readUInt8(0);
    if (version === undefined) return undefined;
    // Versions 1 and 2 have a shorter header, with a stream id of one byte.
    const header = this.#frames.peek(version < VERSION_MIN ? HEADER_BYTES - 1 : HEADER_BYTES);
    if (header === undefined) return undefined;
    this.stream = version < VERSION_MIN ? header.readInt8(2) : header.readInt16BE(2);
    this.#checkVersion(version);
    this.version = version;
    const length = header.readUInt32BE(5);
    if (length > bodyBytesMax)
      violation(`Request is too big: length ${length} exceeds maximum allowed length ${bodyBytesMax}`);
    return this.#frames.take(HEADER_BYTES + length);
  }

  #checkVersion(version: number): void {
    // The Node.js, Python and Go drivers each match a part of this text.
    if (version < VERSION_MIN || version > this.#versionMax)
      violation(
        `Invalid or unsupported protocol version (${version}); ` +
          `the lowest supported version is ${VERSION_MIN} and the greatest is ${this.#versionMax}`,
      );
    if (this.#isStarted && version >= SEGMENTED_VERSION !== this.version >= SEGMENTED_VERSION)
      violation(`Invalid message version. Got ${version} but previous messages had version ${this.version}`);
  }
}
