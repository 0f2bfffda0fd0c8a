import * as fc from 'fast-check';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { spelledObject } from '../../../test/kit/json-spellings.ts';
import { runs } from '../../../test/kit/properties.ts';
import { isJsonObject } from '../json.ts';
import { parseWithLongs } from '../long-integers.ts';
import { finish } from '../work-budget.ts';
import { FieldExtractor } from './field-extractor.ts';
import { fieldTreeOf, NODES_MAX } from './field-tree.ts';
import { scalarSearchSteps } from './scalar-search.ts';
import { SimdSearch, TEXT_BYTES_MAX } from './simd-search.ts';

const simd = SimdSearch.open();

/** What an extractor has to give, made from the parsed text. */
function pruned(value, paths) {
  if (!isJsonObject(value) || paths.some((path) => path.length === 0)) return value;
  const names = [...new Set(paths.map(([name]) => name))].filter((name) => Object.hasOwn(value, name));
  const below = (name) => paths.filter((path) => path[0] === name).map((path) => path.slice(1));
  return Object.fromEntries(names.map((name) => [name, pruned(value[name], below(name))]));
}

// biome-ignore lint/correctness/useYield: a decoder that needs no pause
function* parseSteps(value: Buffer) {
  return parseWithLongs(value.toString());
}

/** Compares all ways of reading with parsing. Returns how many of the texts the kernel searched itself. */
function expectSame(strings: readonly string[], paths: readonly string[][]): number {
  const texts = strings.map((text) => Buffer.from(text));
  for (const withLongs of [false, true]) {
    const expected = texts.map((text) => pruned((withLongs ? parseWithLongs : JSON.parse)(`${text}`), paths));
    for (const kernel of [simd, null]) {
      const extractor = new FieldExtractor(paths, { withLongs, simd: kernel });
      expect(texts.map((text) => extractor.read(text))).toEqual(expected);
      extractor.expect(texts);
      expect(texts.map((text) => extractor.read(text))).toEqual(expected);
      if (withLongs)
        expect(texts.map((text) => finish(extractor.readSteps(text, parseSteps)))).toEqual(expected);
    }
  }
  const tree = fieldTreeOf(paths);
  return texts.filter((text) => {
    const found = simd.search(tree, [text], 0);
    if (found[0] !== 1) return false;
    const scalar = new Int32Array(found.length);
    finish(scalarSearchSteps(tree, text, scalar));
    expect([...found]).toEqual([...scalar]);
    return true;
  }).length;
}

const split = (paths: string[]) => paths.map((path) => path.split('.'));

describe('the kernel, the scalar search and JSON.parse agree', () => {
  test.each<[text: string, ...paths: string[]]>([
    ['{}', 'a'],
    [' { } ', 'a'],
    ['{"a":1}'],
    ['{"a":1,"b":{"a":2}}', 'a', 'b.a', 'b'],
    ['{"b":{"a":2},"a":1}', 'a'],
    ['{"a":[{"b":1}],"b":"{\\"a\\":3}"}', 'a.b', 'b'],
    ['{"a":{"b":1,"c":2},"a":{"c":3}}', 'a.b', 'a.c'],
    ['{"a":{"b":{"c":1}},"a":{"b":{}},"d":{ }}', 'a.b.c', 'd.e'],
    ['{"a":{"b":1},"a":5}', 'a.b'],
    ['{"a":5,"a":{"b":1}}', 'a.b'],
    ['{"a":-0,"b":0,"c":1e400,"d":12345678901234567890,"e":[9007199254740993]}', 'a', 'b', 'c', 'd', 'e'],
    ['{"a":"\\\\","b":"\\"","c":"","d":"é\\ud83d\\ude00"}', 'a', 'b', 'c', 'd'],
    ['{ "a" :\n[ 1 , { } ]\t, "b" : null , "c" : true }', 'a', 'b', 'c'],
    ['{"":1,"é":{"ü":2}}', '', 'é.ü'],
    ['{"\ufffd":1}', '\ud800'],
    ['{"__proto__":{"a":1},"constructor":2}', '__proto__.a', 'constructor', 'toString'],
    ['{"x":{"\\u0061":1},"a":2}', 'a'],
  ])('on %s at %s', (text, ...paths) => {
    expect(expectSame([text], split(paths))).toBe(1);
  });

  test.each<[text: string, ...paths: string[]]>([
    ['{"\\u0061":1,"b":2}', 'a', 'b'],
    ['{"a":1,"\\u0061":2}', 'a'],
    ['{"a":{"\\u0062":2}}', 'a.b'],
    ['{"a\\nb":1}', 'a\nb', 'a\\nb'],
    ['{"a\\\\nb":1}', 'a\nb', 'a\\nb'],
    ['{"x\\"a":1}', 'a'],
  ])('on the escaped name of %s, which the kernel leaves to the scalar search', (text, ...paths) => {
    expect(expectSame([text], split(paths))).toBe(0);
  });

  test('on escapes at every place of a block', () => {
    const tails = ['"', '\\', '\\"', '\\\\', '\\\\\\"', '"},"a":[', `\n${'y'.repeat(64)}`, 'é😀'];
    const texts = Array.from({ length: 200 }, (_, length) =>
      tails
        .map((tail) => JSON.stringify('x'.repeat(length) + tail))
        .map((s) => `{"x":${s},"a":[${s}],"b":3}`),
    ).flat();
    expect(expectSame(texts, split(['a', 'b']))).toBe(texts.length);
  });

  test('on long names that differ in one byte', () => {
    for (const length of [1, 15, 16, 17, 31, 32, 33, 64, 70]) {
      const name = 'n'.repeat(length);
      const others = Array.from({ length }, (_, at) => `${name.slice(0, at)}m${name.slice(at + 1)}`);
      const names = [name, ...others, `${name}n`, name + 'n'.repeat(32)];
      const text = JSON.stringify(Object.fromEntries(names.map((one, at) => [one, at])));
      expect(expectSame([text], [[name], [others.at(-1)]])).toBe(1);
    }
  });

  test('on deep nesting', () => {
    const text = `{"x":${'[{"a":'.repeat(300)}1${'}]'.repeat(300)},${'"a":{'.repeat(16)}"a":1${'}'.repeat(17)}`;
    expect(expectSame([text], [Array(17).fill('a')])).toBe(1);
  });

  test('on random texts', async () => {
    const names = fc.constantFrom('a', 'b', 'c', 'ab', 'é', '', '"', '\\', '0', '__proto__', '\ud800');
    const paths = fc.array(fc.array(names, { minLength: 1, maxLength: 3 }), { maxLength: 6 });
    // Most generated texts have a name with an escape, which the kernel would not search.
    const plain = (text: string) =>
      text.replace(/"(?:[^"\\]|\\.)*"(\s*:)?/g, (all, colon) => (colon && all.includes('\\') ? '"a":' : all));
    const texts = fc.array(fc.oneof(spelledObject, spelledObject.map(plain)), { minLength: 1, maxLength: 8 });
    let searched = 0;
    const check = (some, wanted) => {
      searched += expectSame(some, wanted);
    };
    await fc.assert(fc.property(texts, paths, check), { numRuns: runs(1_000) });
    expect(searched).toBeGreaterThan(runs(1_000));
  });

  test.each([TEXT_BYTES_MAX, TEXT_BYTES_MAX + 1, 17 << 20])(
    'on a text of %i bytes among others',
    (length) => {
      const [head, tail] = ['{"a":1,"x":["', '"],"b":{"c":2}}'];
      const long = head + '\\"]}x'.repeat(1_000).padEnd(length - head.length - tail.length, 'x') + tail;
      const searched = expectSame(['{"a":0}', long, '{"a":3}'], split(['a', 'b.c']));
      expect(searched).toBe(length > TEXT_BYTES_MAX ? 2 : 3);
    },
  );
});

test('scans that take turns, skip texts or read one again do not disturb each other', () => {
  const texts = Array.from({ length: 300 }, (_, n) => Buffer.from(JSON.stringify({ a: n, b: `${n}` })));
  const [first, second] = [new FieldExtractor([['a']]), new FieldExtractor([['x'], ['b']])];
  first.expect(texts);
  second.expect(texts);
  for (const [n, text] of texts.entries()) {
    expect(first.read(text)).toEqual({ a: n });
    if (n % 7 === 0) expect(first.read(texts[n >> 1])).toEqual({ a: n >> 1 });
    if (n % 70 < 3) expect(second.read(text)).toEqual({ b: `${n}` });
  }
});

test('announced texts are searched in groups, and only as far as they are read', () => {
  const texts = Array.from({ length: 1_000 }, (_, n) => Buffer.from(`{"a":${n}}`));
  const kernel = SimdSearch.open();
  const search = vi.spyOn(kernel, 'search');
  const extractor = new FieldExtractor([['a']], { simd: kernel });
  extractor.expect(texts);
  for (const text of texts.slice(0, 100)) extractor.read(text);
  expect(search).toHaveBeenCalledTimes(2);
});

test('too many paths give the whole object', () => {
  const paths = Array.from({ length: NODES_MAX }, (_, n) => [`p${n}`]);
  const text = Buffer.from('{"p1":1,"p126":2,"x":3}');
  expect(new FieldExtractor(paths.slice(0, -1)).read(text)).toEqual({ p1: 1, p126: 2 });
  for (const all of [paths, [[]], [['x'.repeat(20_000)]]])
    expect(new FieldExtractor(all).read(text)).toEqual({ p1: 1, p126: 2, x: 3 });
});

test('a text that is cut off ends with an error, whatever follows it in a group', () => {
  const whole = `{"a":{"b":[1,"x\\\\"]}, "long":"${'x'.repeat(150)}","c" : 2}`;
  for (const kernel of [simd, null]) {
    const extractor = new FieldExtractor(split(['a.b', 'c']), { simd: kernel });
    for (let length = 0; length < whole.length; length++) {
      const texts = [whole.slice(0, length), whole.slice(length)].map((text) => Buffer.from(text));
      expect(() => extractor.read(texts[0])).toThrow(SyntaxError);
      extractor.expect(texts);
      expect(() => extractor.read(texts[0])).toThrow(SyntaxError);
    }
  }
});

test('the scalar search of a long text yields', () => {
  const rows = Array.from({ length: 20_000 }, (_, n) => ({ n, text: `"]}${n}` }));
  const text = Buffer.from(JSON.stringify({ a: { rows, b: 1 }, ...rows, c: 2 }));
  const steps = new FieldExtractor(split(['a.b', 'c']), { simd: null }).readSteps(text, parseSteps);
  expect([...steps].length).toBeGreaterThan(text.length / 100_000);
});

describe('there is no kernel', () => {
  afterEach(() => vi.unstubAllGlobals());
  const { Module, validate } = WebAssembly;
  class Instance {
    constructor() {
      throw new RangeError('Out of memory: Cannot allocate Wasm memory for new instance');
    }
  }

  test.each([
    ['without WebAssembly', undefined],
    ['without SIMD', { validate: () => false }],
    ['without address space', { validate, Module, Instance }],
  ])('%s', (_, platform) => {
    vi.stubGlobal('WebAssembly', platform);
    expect(SimdSearch.open()).toBeUndefined();
  });
});
