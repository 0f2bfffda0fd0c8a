import type { Steps } from '../../../base/index.ts';
import type { Doc, Value } from '../bson/index.ts';

/** Where a cursor gets its documents. */
export interface CursorSource {
  /** Undefined at the end. Only a tailing source uses `waitMs`. */
  next(waitMs: number): Promise<Doc[] | undefined>;
  /** The default is `encodeDocument`. */
  readonly encode?: ((document: Doc) => Buffer | Steps<Buffer>) | undefined;
  /** Whether the source waits for later writes, so that an empty batch is not its end. */
  readonly isTailing?: boolean;
  /** For a change stream: the position after all that `next` has returned. */
  resumeToken?(): Value;
  /** Deletes the temporary files of a source that has not ended. */
  close?(): Promise<unknown>;
}
