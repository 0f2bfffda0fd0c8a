/** Estimates what compiling a pattern would cost the library (`re2js`), without compiling it. */

const REPEAT = /\{(\d+)(?:(,)(\d*))?\}/y;

/**
 * Estimates the number of instructions of a pattern in RE2's syntax. The compiler unrolls counted
 * repetitions, so a short pattern can have hundreds of thousands.
 */
export function estimatedSize(source: string): number {
  /** The sizes so far of the enclosing groups. */
  const around: number[] = [];
  let size = 0;
  /** The size of the last atom or group, which a following quantifier would repeat. */
  let last = 0;
  for (let at = 0; at < source.length; ) {
    const character = source.charAt(at);
    REPEAT.lastIndex = at;
    const repeat = character === '{' ? REPEAT.exec(source) : null;
    if (repeat !== null) {
      const [whole, least, comma, most] = repeat;
      const times = Math.max(Number(least) + (comma === undefined ? 0 : 1), Number(most || 0), 1);
      size += last * (times - 1);
      last *= times;
      at += whole.length;
      continue;
    }
    if (character === '(') {
      around.push(size);
      size = 0;
      last = 0;
    } else if (character === ')') {
      last = size + 2;
      size = (around.pop() ?? 0) + last;
    } else if ('*+?|'.includes(character)) {
      size++;
      last++;
    } else {
      size++;
      last = 1;
    }
    at = endOfAtom(source, at);
  }
  return around.reduce((sum, each) => sum + each, size);
}

/** The offset just after the character, class or escape that begins at `at`. */
export function endOfAtom(source: string, at: number): number {
  if (source.charAt(at) === '\\') return endOfEscape(source, at);
  if (source.charAt(at) !== '[') return at + 1;
  let end = source.charAt(at + 1) === '^' ? at + 2 : at + 1;
  if (source.charAt(end) === ']') end++;
  while (end < source.length && source.charAt(end) !== ']') {
    if (source.startsWith('[:', end)) end = Math.max(source.indexOf(':]', end + 2), end) + 1;
    else if (source.charAt(end) === '\\') end = endOfEscape(source, end) - 1;
    end++;
  }
  return end + 1;
}

function endOfEscape(source: string, at: number): number {
  const hasBraces = 'pPx'.includes(source.charAt(at + 1)) && source.charAt(at + 2) === '{';
  if (!hasBraces && /[pP]/.test(source.charAt(at + 1))) return at + 3;
  const close = hasBraces ? source.indexOf('}', at) : -1;
  return close < 0 ? at + 2 : close + 1;
}

/** The span of code points that have a case. To ignore case, the library visits each one in a range. */
const CASED = { first: 0x41, last: 0x1e943 };
/** The library copies and sorts a Unicode class's table, which costs as much as this many visits. */
const WORK_OF_TABLE = 2_500;
const MEMBER = String.raw`\\x(?:\{[^}]*\}|..)|\\[0-7]{1,3}|\\?.`;
const RANGE = new RegExp(`(${MEMBER})(?:-(${MEMBER}))?`, 'gsu');

/** The work of compiling a pattern's character classes, in characters that the library visits. */
export function workOfClasses(pattern: string, modifiers: string): number {
  let work = WORK_OF_TABLE * (pattern.match(/\\[pP]/g)?.length ?? 0);
  if (!modifiers.includes('i') && !/\(\?[a-zA-Z^-]*i/.test(pattern)) return work;
  for (let at = 0; at < pattern.length; ) {
    const end = endOfAtom(pattern, at);
    const ranges = pattern.charAt(at) === '[' ? pattern.slice(at + 1, end - 1).matchAll(RANGE) : [];
    for (const [, low = '', high] of ranges) if (high !== undefined) work += workOfRange(low, high);
    at = end;
  }
  return work;
}

function workOfRange(low: string, high: string): number {
  const [first, last] = [codeOf(low), codeOf(high)];
  // The library skips a range that covers all cased characters.
  if (first <= CASED.first && last >= CASED.last) return 0;
  return Math.max(0, Math.min(last, CASED.last) - Math.max(first, CASED.first));
}

function codeOf(member: string): number {
  if (member.startsWith('\\x')) return Number.parseInt(member.replace(/^..\{?/, ''), 16) || 0;
  if (/^\\[0-7]/.test(member)) return Number.parseInt(member.slice(1), 8);
  return member.replace(/^\\/, '').codePointAt(0) ?? 0;
}
