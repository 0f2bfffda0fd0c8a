/**
 * Lets a recursive transcoder work in steps, at the cost of one comparison for each member.
 *
 * At a pause, each open container saves where its current member begins, and returns. The next step starts at
 * the root again. Each container then jumps to its saved member, which writes the same name over the same
 * bytes and enters the next container.
 */
import { NameStack, ScratchBuffer, type Steps } from '../../../base/index.ts';

/** An offset beyond every input, which V8 still keeps as a small integer. */
export const NEVER = 2 ** 30 - 1;
const STEP_BYTES = 64 << 10;

/** The state of a container before one of its members, or of a string before one of its bytes. */
export interface Frame<Notes> {
  readonly at: number;
  /** The length of the output. */
  readonly length: number;
  /** The index of an element, the size of the name stack, or a string's earlier bytes joined by `|`. */
  readonly count: number;
  readonly notes: Notes;
}

interface Pausing {
  /** It pauses before the first member, or escape in a string, beyond this offset. */
  pauseAt: number;
  /** Innermost first; empty unless it has paused. */
  readonly frames: readonly Frame<unknown>[];
}

/** Calls `run` until it does not pause. Between the calls, other transcoders may use `out` and `names`. */
export function* pausingSteps<T>(
  transcoder: Pausing,
  { out, names }: { readonly out: ScratchBuffer; readonly names: NameStack },
  input: { readonly from: number; readonly length: number },
  run: () => T,
): Steps<T> {
  const [ownOut, ownNames] = [new ScratchBuffer(), new NameStack()];
  const swap = (): void => {
    out.swap(ownOut);
    names.swap(ownNames);
  };
  ownOut.reserve(input.length);
  for (;;) {
    transcoder.pauseAt = (transcoder.frames[0]?.at ?? input.from) + STEP_BYTES;
    swap();
    out.length = 0;
    names.size = 0;
    try {
      const result = run();
      if (transcoder.frames.length === 0) return result;
    } finally {
      swap();
    }
    yield;
  }
}
