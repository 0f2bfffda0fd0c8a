/** A seeded mutation fuzzer. `ORRERY_PROPERTY_SEED` and `ORRERY_PROPERTY_RUNS` choose its inputs. */
import { expect } from 'vitest';
import { runs, seeds } from '../kit/properties.ts';
import { SeededRandom } from '../simulation/environment/seeded-random.ts';

const INPUT_BYTES_MAX = 48 << 10;
/** Buffers lie outside the heap, which vitest.config.ts caps. */
const BUFFER_BYTES_MAX = 128 << 20;
const EDGES = [
  0, 1, 2, 5, 0x7f, 0x80, 0xff, 0x100, 0x7fff, 0xffff, 0x10000, 0x7fffffff, 0x80000000, 0xffffffff,
];

export class Mutator {
  readonly #random: SeededRandom;
  readonly #samples: readonly Buffer[];
  readonly #words: readonly Buffer[];

  /** `words` are tokens of the format. Other insertions are cut from the samples. */
  constructor(seed: number, samples: readonly Buffer[], words: readonly (string | Buffer)[]) {
    this.#random = new SeededRandom(seed);
    this.#samples = samples;
    this.#words = words.map((word) => Buffer.from(word));
  }

  below(limit: number): number {
    return Math.floor(this.#random.next() * limit);
  }

  /** A sample with up to four edits. */
  next(): Buffer {
    let bytes = this.#random.pick(this.#samples);
    for (let edits = 1 + this.below(1 + this.below(4)); edits > 0; edits--) {
      const at = this.below(bytes.length + 1);
      const [removed, added] = this.#edit(bytes, at);
      bytes = Buffer.concat([bytes.subarray(0, at), added, bytes.subarray(at + removed)]);
    }
    return bytes.subarray(0, INPUT_BYTES_MAX);
  }

  /** The input as a socket might deliver it. */
  chunks(bytes: Buffer): Buffer[] {
    const cuts = Array.from({ length: this.below(4) }, () => this.below(bytes.length)).sort((a, b) => a - b);
    const pieces = [0, ...cuts].map((start, place) => bytes.subarray(start, cuts[place]));
    return pieces.filter(({ length }) => length > 0);
  }

  /** How many bytes to remove at `at`, and what to put there. Edits in place keep length fields right. */
  #edit(bytes: Buffer, at: number): [number, Buffer] {
    const other = this.#random.pick(this.#samples);
    const from = this.below(other.length);
    const piece = other.subarray(from, from + 1 + this.below(24));
    const word = this.#words.length > 0 ? this.#random.pick(this.#words) : piece;
    const edits = [
      () => [1, Buffer.of(this.below(256))],
      () => [1, Buffer.of(this.below(24))],
      () => [1, Buffer.of((bytes[at] ?? 0) ^ (1 << this.below(8)))],
      () => {
        const edge = Buffer.from(Uint32Array.of(this.#random.pick(EDGES)).buffer).subarray(
          0,
          1 << this.below(3),
        );
        return [edge.length, this.below(2) ? edge : edge.reverse()];
      },
      () => [piece.length, piece],
      () => [word.length, word],
      () => [this.below(4), word],
      () => [0, piece],
      () => [this.below(8) ? this.below(12) : bytes.length, Buffer.alloc(0)],
      () => [
        0,
        Buffer.concat(Array(1 << this.below(13)).fill(this.below(2) ? word : bytes.subarray(at, at + 8))),
      ],
    ];
    return this.#random.pick(edits)();
  }
}

interface FuzzTarget {
  readonly samples: readonly (string | Buffer)[];
  readonly words?: readonly (string | Buffer)[];
  /** The full number of inputs. */
  readonly inputs: number;
  /** Throws for a fault. Returns whether the input was accepted. */
  feed(input: Buffer, mutator: Mutator): boolean | Promise<boolean>;
}

/** A fuzzer that only meets refusals reaches no code behind them, so both outcomes must occur. */
export async function fuzz({ samples, words = [], inputs, feed }: FuzzTarget): Promise<void> {
  const [seed] = seeds(1);
  const mutator = new Mutator(
    seed,
    samples.map((sample) => Buffer.from(sample)),
    words,
  );
  const outcomes = new Set<boolean>();
  for (let count = 0; count < runs(inputs); count++) {
    const input = mutator.next();
    try {
      outcomes.add(await feed(input, mutator));
      if (process.memoryUsage().arrayBuffers < BUFFER_BYTES_MAX) continue;
      globalThis.gc();
      globalThis.gc();
      expect(process.memoryUsage().arrayBuffers).toBeLessThan(BUFFER_BYTES_MAX);
    } catch (cause) {
      throw new Error(`input ${count} of seed ${seed}: ${input.toString('base64', 0, 1_500)}`, { cause });
    }
  }
  expect(outcomes).toEqual(new Set([true, false]));
}

/** False if `decode` throws a `refusal`. Any other error is a fault. */
export function accepts(refusal: new (...args) => Error, decode: () => unknown): boolean {
  try {
    decode();
    return true;
  } catch (error) {
    if (error instanceof refusal) return false;
    throw error;
  }
}
