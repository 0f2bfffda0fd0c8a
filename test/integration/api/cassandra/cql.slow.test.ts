import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { afterAll, describe, expect, test } from 'vitest';
import { KEYS, openApiDeployment } from '../../../kit/api-deployment.ts';
import {
  CREATE_KEYSPACE,
  cqlRows,
  errorCodeOf,
  frame,
  queryFrame,
  signIn,
  sized,
} from '../../../kit/cql-client.ts';

const { regions, endpoint } = await openApiDeployment('cassandra');
const run = (text, region = 'A') => regions.until(cqlRows(endpoint(region), text));
const connect = (key?) => regions.until(signIn(endpoint('A'), key));
const codeOf = async (connection, data) => errorCodeOf(await regions.until(connection.request(data)));
await run(CREATE_KEYSPACE);
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

const scripts = readFileSync(new URL('statements.txt', import.meta.url), 'utf8')
  .replace(/^--.*\n/gm, '')
  .split('\n# ')
  .slice(1)
  .map((section) => {
    const [title, ...steps] = section.trim().split(/\n(?![>!])/);
    return { title, steps: steps.map((step) => step.split('\n')) };
  });

test.each(scripts)('$title', async ({ steps }) => {
  for (const [text, expected = '> '] of steps) {
    if (text.startsWith('WAIT')) await regions.run(1000 * Number(text.slice(5)));
    else if (expected.startsWith('!')) await expect(run(text), text).rejects.toThrow(expected.slice(2));
    else await expect(run(text), text).resolves.toEqual(JSON.parse(`[${expected.slice(2)}]`));
  }
});

test('the output of DESCRIBE recreates the keyspace', async () => {
  const statements = async (name) => (await run(`DESCRIBE KEYSPACE ${name}`)).map((row) => row[3]);
  const copy = (await statements('ks')).map((text) => text.replace(/\bks\b/, 'copy'));
  for (const text of copy) await run(text);
  expect(await statements('copy')).toEqual(copy);
  await run('DROP KEYSPACE copy');
});

test('both sides of a cut merge by cell', async () => {
  await run('CREATE TABLE cut (k int, c int, a int, b int, s set<int>, PRIMARY KEY (k, c))');
  await regions.run(1000);
  regions.isolate('A');
  const update = (region, time, c, set) =>
    run(`UPDATE cut USING TIMESTAMP ${time} SET ${set} WHERE k = 1 AND c = ${c}`, region);
  await update('A', 9, 1, 'a = 1, s += {1}');
  await update('B', 8, 1, 'a = 2, b = 2, s += {2}');
  for (const c of [2, 3, 4, 5]) await update('B', c % 2 === 0 ? 4 : 6, c, 'a = 0');
  await run('DELETE FROM cut USING TIMESTAMP 5 WHERE k = 1 AND c IN (2, 3)');
  await run('DELETE FROM cut USING TIMESTAMP 5 WHERE k = 1 AND c > 3');
  const claim = 'INSERT INTO cut (k, c) VALUES (2, 1) IF NOT EXISTS';
  await expect(run(claim)).rejects.toThrow('majority');
  await expect(run(claim, 'B')).rejects.toThrow("region 'A'");
  regions.heal();
  await regions.run(15_000);
  for (const region of regions.names)
    expect(await run('SELECT c, a, b, s FROM cut WHERE k = 1', region)).toEqual([
      [1, 1, 2, [1, 2]],
      [3, 0, null, null],
      [5, 0, null, null],
    ]);
});

describe('bad input', () => {
  test('needs a key, and a read-only key only reads', async () => {
    const select = queryFrame('SELECT * FROM system.local');
    expect(await codeOf(endpoint('A').connect(), select)).toBe(0x0a);
    expect(await codeOf(await connect('wrong'), select)).toBe(0x0a);
    const reader = await connect(KEYS.primaryReadOnly);
    expect(await codeOf(reader, select)).toBeUndefined();
    expect(await codeOf(reader, queryFrame('DROP KEYSPACE ks'))).toBe(0x2100);
    expect(await codeOf(reader, frame(0x0d, Buffer.alloc(6)))).toBe(0x2100);
  });

  test('frames may arrive in pieces; an oversized one ends its connection', async () => {
    const connection = await connect();
    for (const byte of frame(0x0a, sized(2, 'unknown id'), Buffer.of(0, 6, 0)))
      connection.send(Buffer.of(byte));
    expect(errorCodeOf(await connection.receive())).toBe(0x2500);
    expect(await codeOf(connection, queryFrame(`SELECT ${'['.repeat(50_000)}`))).toBe(0x2000);
    expect(await codeOf(connection, Buffer.of(4, 0, 0, 1, 7, 127, 0, 0, 0))).toBe(0x0a);
    expect(connection.isClosed).toBe(true);
  });

  test('damaged frames never cause a server error', async () => {
    const connection = await connect();
    const text = 'INSERT INTO ks.a (id) VALUES (?)';
    const valid = fc.constantFrom(
      queryFrame(text, [Buffer.alloc(4)]),
      frame(9, sized(4, text)),
      frame(0x0b, Buffer.of(0, 1), sized(2, 'STATUS_CHANGE')),
      frame(0x0d, Buffer.of(0, 0, 1, 0), sized(4, text), Buffer.of(0, 1), sized(4, 'four'), Buffer.alloc(3)),
    );
    for (const [original, at, byte] of await fc.sample(fc.tuple(valid, fc.nat(), fc.nat(255)), {
      numRuns: 1500,
    })) {
      const damaged = Buffer.from(original);
      damaged[1 + (at % (damaged.length - 1))] = byte;
      original.copy(damaged, 5, 5, 9);
      expect(await codeOf(connection, damaged), damaged.toString('hex')).not.toBe(0);
    }
  });

  test('damaged statements never cause a server error', async () => {
    const statements = scripts.flatMap(({ steps }) =>
      steps.map(([text]) => text.match(/'[^']*'|\w+|[<>!+-]=|\S/g)),
    );
    const edits = fc.tuple(
      fc.constantFrom(...statements),
      fc.nat(),
      fc.nat(2),
      fc.constantFrom('', ...statements.flat()),
    );
    for (const [tokens, at, removed, inserted] of await fc.sample(edits, { numRuns: 6000 })) {
      const text = tokens.toSpliced(at % tokens.length, removed, inserted).join(' ');
      await run(text).catch((error) =>
        expect(error.name, `${text}: ${error}`).toMatch(/^(Statement|Database)Error$/),
      );
    }
  });
});
