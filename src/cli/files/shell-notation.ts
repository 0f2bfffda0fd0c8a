/** Translates the notation of MongoDB's shell, such as `{at: ISODate('2020-01-01')}`, to Extended JSON. */

const SPACE = /(?:\s+|\/\/.*|\/\*[\s\S]*?\*\/)*/y;
const STRING = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"|'[^'\\\n]*(?:\\.[^'\\\n]*)*'/y;
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]?\d+)?/iy;
const NAME = /[\p{L}\d_$][\p{L}\d_$.]*/uy;
const REGEX = /\/(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\[\n])+\/[a-z]*/y;
const DEPTH_MAX = 200;

const WRAPPERS = new Map(
  Object.entries({
    $oid: ['ObjectId'],
    $date: ['ISODate', 'Date'],
    $numberInt: ['NumberInt', 'Int32'],
    $numberLong: ['NumberLong', 'Long'],
    $numberDouble: ['Double'],
    $numberDecimal: ['NumberDecimal', 'Decimal128'],
    $uuid: ['UUID'],
    $code: ['Code'],
    $symbol: ['BSONSymbol'],
  }).flatMap(([wrapper, names]) => names.map((name) => [name, wrapper])),
);

function binary(base64: unknown, type: unknown): object | undefined {
  if (typeof base64 !== 'string' || typeof type !== 'number') return undefined;
  return { $binary: { base64, subType: type.toString(16).padStart(2, '0') } };
}

/** The constructors of several arguments. Each gives undefined for wrong ones. */
const BUILDERS = new Map<string, (...parts: unknown[]) => object | undefined>([
  ['BinData', (type, base64) => binary(base64, type)],
  ['Binary.createFromBase64', (base64, type = 0) => binary(base64, type)],
  [
    'Timestamp',
    (first, second) => {
      const { t, i } = second === undefined ? Object(first) : { t: first, i: second };
      return Number.isInteger(t) && Number.isInteger(i) ? { $timestamp: { t, i } } : undefined;
    },
  ],
]);

/** The values of `ObjectId()` and `new Date` without an argument. A file cannot have them. */
export interface FreshValues {
  objectId(): string;
  nowMs(): number;
}

export class NotationError extends Error {
  override name = 'NotationError';
  /** The offset of the mistake in the text. */
  readonly position: number;

  constructor(message: string, position: number) {
    super(message);
    this.position = position;
  }
}

/** A method call, with each argument as Extended JSON. */
export interface Call {
  name: string;
  args: string[];
}

class Translator {
  readonly #text: string;
  readonly #fresh: FreshValues | undefined;
  #position: number;

  constructor(text: string, position: number, fresh: FreshValues | undefined) {
    this.#fresh = fresh;
    this.#text = text;
    this.#position = position;
    this.#take(SPACE);
  }

  all(): string {
    const json = this.#value(0);
    return this.#position === this.#text.length ? json : this.#fail('the end');
  }

  calls(): Call[] {
    const calls: Call[] = [];
    while (this.#accept('.')) {
      const name = this.#take(/\w+/y) ?? this.#fail('a method');
      if (!this.#accept('(')) this.#fail("'('");
      const args: string[] = [];
      this.#list(')', () => String(args.push(this.#value(0))));
      calls.push({ name, args });
    }
    this.#accept(';');
    return this.#position === this.#text.length ? calls : this.#fail('the end');
  }

  #fail(expected: string, position = this.#position): never {
    const found = this.#text[position];
    const message = `Expected ${expected}, but found ${found === undefined ? 'the end' : `'${found}'`}.`;
    throw new NotationError(message, position);
  }

  #skip(length: number): void {
    SPACE.lastIndex = this.#position + length;
    SPACE.test(this.#text);
    this.#position = SPACE.lastIndex;
  }

  #take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#position;
    const token = pattern.exec(this.#text)?.[0];
    if (token !== undefined) this.#skip(token.length);
    return token;
  }

  #accept(symbol: string): boolean {
    if (this.#text[this.#position] !== symbol) return false;
    this.#skip(1);
    return true;
  }

  #string(): string | undefined {
    const start = this.#position;
    const token = this.#take(STRING);
    if (token === undefined) return undefined;
    const requote = (part: string) => (part === "\\'" ? "'" : part === '"' ? '\\"' : part);
    try {
      return JSON.stringify(JSON.parse(`"${token.slice(1, -1).replace(/\\.|"/g, requote)}"`));
    } catch {
      return this.#fail('a string with valid escapes', start);
    }
  }

  #list(end: string, element: () => string): string {
    const elements: string[] = [];
    while (!this.#accept(end)) {
      elements.push(element());
      if (!this.#accept(',') && this.#text[this.#position] !== end) this.#fail(`',' or '${end}'`);
    }
    return elements.join(',');
  }

  #field(depth: number): string {
    const name = this.#string() ?? JSON.stringify(this.#take(NAME) ?? this.#fail('a field name'));
    return this.#accept(':') ? `${name}:${this.#value(depth)}` : this.#fail("':'");
  }

  #value(depth: number): string {
    if (depth > DEPTH_MAX) this.#fail(`at most ${DEPTH_MAX} levels`);
    if (this.#accept('{')) return `{${this.#list('}', () => this.#field(depth + 1))}}`;
    if (this.#accept('[')) return `[${this.#list(']', () => this.#value(depth + 1))}]`;
    return this.#string() ?? this.#take(NUMBER) ?? this.#regex() ?? this.#named(depth);
  }

  #regex(): string | undefined {
    const token = this.#take(REGEX);
    if (token === undefined) return undefined;
    const end = token.lastIndexOf('/');
    const options = [...token.slice(end + 1)].sort().join('');
    return JSON.stringify({ $regularExpression: { pattern: token.slice(1, end), options } });
  }

  #named(depth: number): string {
    const start = this.#position;
    let name = this.#take(NAME) ?? '';
    if (name === 'true' || name === 'false' || name === 'null') return name;
    const infinite = name === '' ? this.#take(/-Infinity\b/y) : /^(NaN|Infinity)$/.exec(name)?.[0];
    if (infinite !== undefined) return `{"$numberDouble":"${infinite}"}`;
    if (name === 'new') name = this.#take(NAME) ?? '';
    if (name === 'MinKey' || name === 'MaxKey') {
      this.#take(/\(\s*\)/y);
      return `{"$${name.replace('M', 'm')}":1}`;
    }
    const build = BUILDERS.get(name);
    if (build !== undefined && this.#accept('(')) {
      const built = build(...(JSON.parse(`[${this.#list(')', () => this.#value(depth + 1))}]`) as unknown[]));
      return built === undefined ? this.#fail(`the arguments of ${name}`, start) : JSON.stringify(built);
    }
    const wrapper = WRAPPERS.get(name);
    if (wrapper === undefined || !this.#accept('(')) this.#fail('a value', start);
    let argument = this.#string() ?? this.#take(NUMBER);
    if (wrapper === '$date') argument = dateArgument(argument ?? this.#fresh?.nowMs().toString());
    else if (wrapper === '$oid') argument ??= this.#fresh && `"${this.#fresh.objectId()}"`;
    else if (argument !== undefined && !argument.startsWith('"')) argument = `"${argument}"`;
    if (argument === undefined) this.#fail('a string or a number');
    return this.#accept(')') ? `{"${wrapper}":${argument}}` : this.#fail("')'");
  }
}

/** A time without a zone is in UTC, whatever the server's zone. */
function dateArgument(argument: string | undefined): string | undefined {
  return argument?.replace(/^("[\d-]+T[\d:.]+)"$/, '$1Z"');
}

/** The chain of calls from `position` to the end. @throws NotationError */
export function parseCalls(text: string, position: number, fresh: FreshValues): Call[] {
  return new Translator(text, position, fresh).calls();
}

/** Exactly one JSON value, on one line, with its digits and field order. @throws NotationError */
export function toExtendedJson(text: string, fresh?: FreshValues): string {
  return new Translator(text, 0, fresh).all();
}

/** Robo 3T puts a comment with its number before each document. */
export function withoutFirstComments(text: string): string {
  const rest = text.slice(firstCommentsLength(text));
  return /^[[{]/.test(rest) && text.trimStart().startsWith('/') ? rest : text;
}

export function isComment(text: string): boolean {
  return firstCommentsLength(text) === text.length;
}

function firstCommentsLength(text: string): number {
  SPACE.lastIndex = 0;
  return SPACE.exec(text)?.[0].length ?? 0;
}
