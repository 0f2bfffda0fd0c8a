/**
 * What an update does, in a form that another region can run again on another version of the item
 * (decision 054). Each API writes its operators in a language of its own, and `merge` only schedules them.
 */
import type { ByteReader, ByteWriter } from '../../base/index.ts';
import { decodePath, decodePaths, encodePath, encodePaths } from './path-edit.ts';

const LANGUAGES = ['patch', 'mongo'] as const;
const EFFECTS = ['other', 'assign', 'add', 'raise', 'lower'] as const;

export type Language = (typeof LANGUAGES)[number];

/**
 * How repeats of an instruction combine. The amounts of `add` are summed. Of `assign`, and of `raise` or
 * `lower` (a maximum or minimum that changed the value), only the last matters. `other` never combines.
 */
export type Effect = (typeof EFFECTS)[number];

export interface Instruction {
  /** The language defines these three. */
  readonly operator: string;
  readonly target: readonly string[];
  readonly operand: string;
  readonly effect: Effect;
  /** For `add`: a number for which `isAmount` holds. */
  readonly amount?: string | undefined;
  /** The paths of the stored item that the instruction reads or writes. Each ends at its first array. */
  readonly paths: readonly (readonly string[])[];
  /** It looks for an array element that its origin chose, wherever that is now. */
  readonly followsElement?: true;
  /** It moves, removes and replaces no array element. It may change one in place, or append. */
  readonly keepsElements?: true;
}

export interface UpdateProgram {
  readonly language: Language;
  readonly instructions: readonly Instruction[];
}

/** An item that one language has parsed, to run many updates on it. */
export interface Workspace {
  /**
   * Runs all instructions and returns true, or changes nothing and returns false if one of them fails.
   * `isDisplaced` says that array elements may have moved since the update's origin saw them.
   */
  run(instructions: readonly Instruction[], isDisplaced?: boolean): boolean;
  /** The item's JSON text without system properties, and its own time to live. */
  finish(): { readonly text: string; readonly ttl: number | undefined };
}

/** Each language's parser of an item's JSON text. Equal inputs must give equal results in every region. */
export type Interpreters = Readonly<Partial<Record<Language, (itemText: string) => Workspace>>>;

/** Whether the text is a decimal number without an exponent, and is not a negative zero. */
export function isAmount(text: string): boolean {
  return /^(?!-0(\.0*)?$)-?\d+(\.\d+)?$/.test(text);
}

/** The exact sum, with as many decimal places as the longer operand. */
export function addAmounts(a: string, b: string): string {
  const [[wholeA = '', partA = ''], [wholeB = '', partB = '']] = [a.split('.'), b.split('.')];
  const places = Math.max(partA.length, partB.length);
  if (places === 0 && a.length < 16 && b.length < 16) return String(Number(a) + Number(b));
  const sum = BigInt(wholeA + partA.padEnd(places, '0')) + BigInt(wholeB + partB.padEnd(places, '0'));
  const digits = String(sum < 0n ? -sum : sum).padStart(places + 1, '0');
  const point = digits.length - places;
  return `${sum < 0n ? '-' : ''}${digits.slice(0, point)}${places > 0 ? '.' : ''}${digits.slice(point)}`;
}

export function negateAmount(amount: string): string {
  return addAmounts('0', amount.startsWith('-') ? amount.slice(1) : `-${amount}`);
}

const EFFECT_BITS = 31;
const FLAG_KEEPS = 32;
const FLAG_FOLLOWS = 64;
const FLAG_OWN_PATHS = 128;

/**
 * Language, count, then for each instruction: effect and flags, operator, target, operand, [amount], [paths].
 */
export function encodeProgram(writer: ByteWriter, { language, instructions }: UpdateProgram): void {
  writer.u8(LANGUAGES.indexOf(language)).uint(instructions.length);
  for (const instruction of instructions) {
    const { operator, target, operand, effect, amount = '', paths } = instruction;
    const flags =
      (instruction.keepsElements ? FLAG_KEEPS : 0) | (instruction.followsElement ? FLAG_FOLLOWS : 0);
    const hasOwnPaths = paths.length !== 1 || !isSamePath(paths[0] ?? [], target);
    writer.u8(EFFECTS.indexOf(effect) | flags | (hasOwnPaths ? FLAG_OWN_PATHS : 0)).string(operator);
    encodePath(writer, target);
    writer.string(operand);
    if (effect === 'add') writer.string(amount);
    if (hasOwnPaths) encodePaths(writer, paths);
  }
}

/** @throws RangeError when the bytes are not a program. */
export function decodeProgram(reader: ByteReader): UpdateProgram {
  const language = LANGUAGES[reader.u8()];
  if (language === undefined) throw new RangeError('an update in an unknown language');
  const instructions: Instruction[] = [];
  for (let left = reader.uint(); left > 0; left--) {
    const code = reader.u8();
    const effect = EFFECTS[code & EFFECT_BITS];
    if (effect === undefined) throw new RangeError('an instruction with an unknown effect');
    const operator = reader.string();
    const target = decodePath(reader);
    const operand = reader.string();
    const amount = effect === 'add' ? reader.string() : undefined;
    const paths = code & FLAG_OWN_PATHS ? decodePaths(reader) : [target];
    instructions.push({
      operator,
      target,
      operand,
      effect,
      amount,
      paths,
      ...((code & FLAG_KEEPS) !== 0 && { keepsElements: true }),
      ...((code & FLAG_FOLLOWS) !== 0 && { followsElement: true }),
    });
  }
  return { language, instructions };
}

export function isSamePath(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name, at) => name === b[at]);
}
