import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ResponseWriter } from './http-response-writer.ts';

const undated = (bytes: Buffer) => bytes.toString('latin1').replace(/date: \w{3}, .* GMT\r\n/, '');

test('a response is serialized with its status line, headers and body', () => {
  const text = new ResponseWriter().write(
    { status: 201, headers: ['a', 'é'], body: '{}' },
    2,
    true,
    Buffer.from('{}'),
  );
  expect(undated(text)).toBe(
    'HTTP/1.1 201 Created\r\nconnection: close\r\ncontent-length: 2\r\na: é\r\n\r\n{}',
  );
});

test('nothing of a response leaks into a later one', async () => {
  const value = fc.constantFrom('', 'a', 'b', 'ab', 'long'.repeat(20));
  const pairs = fc.array(fc.tuple(fc.constantFrom('a', 'b', 'ab'), value), { maxLength: 4 });
  const answers = fc.tuple(fc.constantFrom(200, 204), pairs, value, fc.boolean());
  const writer = new ResponseWriter();
  for (const [status, headers, body, isLast] of await fc.sample(answers, { numRuns: 2_000 })) {
    const by = (one: ResponseWriter) =>
      undated(one.write({ status, headers: headers.flat(), body }, body.length, isLast, Buffer.from(body)));
    expect(by(writer)).toBe(by(new ResponseWriter()));
  }
});

test('a head may have any length', () => {
  const headers = ['a', 'long'.repeat(10_000)];
  expect(new ResponseWriter().write({ status: 204, headers, body: undefined }, 0, true).toString()).toMatch(
    /^HTTP.*a: (long){10000}\r\n\r\n$/s,
  );
});

test.each(['a\r\nb: c', 'a\u010a', '\0'])('%j is never sent as a header', (value) => {
  const answer = { status: 200, headers: ['a', value], body: undefined };
  expect(() => new ResponseWriter().write(answer, 0, false)).toThrow('printable');
});
