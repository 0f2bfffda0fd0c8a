/**
 * What an update does, in a form that another region can run again on another version of the item
 * (decision 054). Each API writes its operators in a language of its own, and `merge` only schedules them.
 */
import type { ByteReader, ByteWriter, Steps } from '../../base/index.ts';
import { type Address, decodeAddresses, type ElementTracker, encodeAddresses } from './element-address.ts';
import { decodePath, decodePaths, encodePath, encodePaths } from './path-edit.ts';

/** Marks a logged program that carries what the present merge rules need. */
export const RULES_VERSION = 3;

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
  /**
   * The paths of the stored item that the instruction reads or writes. Each ends at its first array. One
   * empty path stands for the whole item.
   */
  readonly paths: readonly (readonly string[])[];
  /** The paths that have an index into an array. The language defines their order. */
  readonly addresses?: readonly Address[];
  /** The form of cluster version 2: the operand describes the element of MongoDB's positional `$`. */
  readonly followsElement?: true;
  /** It moves, removes and replaces no array element. It may change one in place, or append. */
  readonly keepsElements?: true;
}

export interface UpdateProgram {
  readonly language: Language;
  readonly instructions: readonly Instruction[];
  /** The partition sets this when it logs the program. Without it, the rules of cluster version 2 apply. */
  readonly version?: typeof RULES_VERSION | undefined;
  /** Its transaction has written other items too, so replay skips only the operators that fail. */
  readonly isTransactional?: boolean | undefined;
  /** It changed nothing in its region, and does not renew the item. */
  readonly isIdle?: true | undefined;
}

/** How a program runs on a version of the item that its writer may not have seen. */
export interface ReplayOptions {
  /** Without a tracker, each index is used as it stands. */
  readonly elements?: ElementTracker | undefined;
  /** Removing what is absent succeeds. */
  readonly removesAbsent?: boolean | undefined;
  /** If set, an instruction of several operators skips those that fail, and calls this. */
  readonly onSkip?: (() => void) | undefined;
  /** For `followsElement`: array elements may have moved since the writer saw them. */
  readonly isDisplaced?: boolean | undefined;
}

/** An item that one language has parsed, to run many updates on it. */
export interface Workspace {
  /** Runs all instructions and returns true, or changes nothing and returns false if one of them fails. */
  run(instructions: readonly Instruction[], options?: ReplayOptions): Steps<boolean>;
  /** The item's JSON text without system properties, and its own time to live. */
  finish(): Steps<{ readonly text: Buffer; readonly ttl: number | undefined }>;
}

/** Each language's parser of an item's JSON text. Equal inputs must give equal results in every region. */
export type Interpreters = Readonly<Partial<Record<Language, (itemText: Buffer) => Steps<Workspace>>>>;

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

const LANGUAGE_BITS = 31;
const FLAG_IDLE = 32;
const FLAG_TRANSACTIONAL = 64;
const FLAG_VERSION = 128;
const EFFECT_BITS = 15;
const FLAG_ADDRESSES = 16;
const FLAG_KEEPS = 32;
const FLAG_FOLLOWS = 64;
const FLAG_OWN_PATHS = 128;

/**
 * Language and flags, count, then for each instruction: effect and flags, operator, target, operand,
 * [amount], [paths], [addresses].
 */
export function encodeProgram(writer: ByteWriter, program: UpdateProgram): void {
  const { language, instructions, version, isTransactional, isIdle } = program;
  const marks =
    (version ? FLAG_VERSION : 0) | (isTransactional ? FLAG_TRANSACTIONAL : 0) | (isIdle ? FLAG_IDLE : 0);
  writer.u8(LANGUAGES.indexOf(language) | marks).uint(instructions.length);
  for (const instruction of instructions) {
    const { operator, target, operand, effect, amount = '', paths, addresses } = instruction;
    const flags =
      (instruction.keepsElements ? FLAG_KEEPS : 0) |
      (instruction.followsElement ? FLAG_FOLLOWS : 0) |
      (addresses ? FLAG_ADDRESSES : 0);
    const hasOwnPaths = paths.length !== 1 || !isSamePath(paths[0] ?? [], target);
    writer.u8(EFFECTS.indexOf(effect) | flags | (hasOwnPaths ? FLAG_OWN_PATHS : 0)).string(operator);
    encodePath(writer, target);
    writer.string(operand);
    if (effect === 'add') writer.string(amount);
    if (hasOwnPaths) encodePaths(writer, paths);
    if (addresses) encodeAddresses(writer, addresses);
  }
}

/** @throws RangeError when the bytes are not a program. */
export function decodeProgram(reader: ByteReader): UpdateProgram {
  const head = reader.u8();
  const language = LANGUAGES[head & LANGUAGE_BITS];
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
      ...((code & FLAG_ADDRESSES) !== 0 && { addresses: decodeAddresses(reader) }),
    });
  }
  if ((head & FLAG_VERSION) === 0) return { language, instructions };
  return {
    language,
    instructions,
    version: RULES_VERSION,
    isTransactional: (head & FLAG_TRANSACTIONAL) !== 0,
    isIdle: head & FLAG_IDLE ? true : undefined,
  };
}

export function isSamePath(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name, at) => name === b[at]);
}
