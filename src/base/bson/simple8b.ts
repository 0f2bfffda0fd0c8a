/**
 * MongoDB's variant of Simple-8b. The lowest four bits of a 64-bit word select how the rest is cut into equal
 * *slots*. Selectors 7 and 8 have four more bits, which can select slots whose low bits count the value's
 * trailing zeros. Selector 15 repeats the last slot. A slot of all ones is a missing value.
 */
import { BsonError } from './elements.ts';

/** A signed number, or undefined for a missing value. */
export type Slot = bigint | undefined;

type Layout = readonly [slotBits: number, countBits: number, zerosPerCount: number];

const layouts = (widths: readonly number[], countBits = 0, zerosPerCount = 0): Layout[] =>
  widths.map((width) => [width, countBits, zerosPerCount]);

/** From selector 1 on. */
const PLAIN = layouts([1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 15, 20, 30, 60]);
const EXTENDED: Readonly<Record<number, readonly Layout[]>> = {
  7: [...layouts([7]), ...layouts([6, 7, 8, 9, 11, 14, 18, 28, 56], 4, 1)],
  8: [
    ...layouts([8]),
    ...layouts([8, 9, 11, 14, 18, 28, 56], 4, 4),
    ...layouts([9, 11, 14, 18, 28, 56], 5, 4),
  ],
};
const REPEAT = { selector: 15, slots: 120 };

/** `last` is the slot before this word. @throws BsonError */
export function slotsOf(word: bigint, last: Slot): Slot[] {
  const [selector, extension] = [Number(word & 15n), Number((word >> 4n) & 15n)];
  if (selector === REPEAT.selector) return Array(REPEAT.slots * (extension + 1)).fill(last);
  const extended = EXTENDED[selector];
  const layout = extended ? extended[extension] : PLAIN[selector - 1];
  if (layout === undefined) throw new BsonError('a column has an unknown selector');
  const [slotBits, countBits, zerosPerCount] = layout;
  const ones = (1n << BigInt(slotBits)) - 1n;
  const slots: Slot[] = [];
  for (let at = extended ? 8 : 4; at + slotBits <= 64; at += slotBits) {
    const slot = (word >> BigInt(at)) & ones;
    const zigzag = (slot >> BigInt(countBits)) << (BigInt.asUintN(countBits, slot) * BigInt(zerosPerCount));
    slots.push(slot === ones ? undefined : (zigzag >> 1n) ^ -(zigzag & 1n));
  }
  return slots;
}
