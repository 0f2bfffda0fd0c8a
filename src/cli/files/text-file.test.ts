import { expect, test } from 'vitest';
import { openItems } from './item-rows.ts';
import { bytesInMemory, CHUNK_BYTES } from './text-file.ts';

const latin1 = (text) => Buffer.from(text, 'latin1');
const utf16 = (text) => Buffer.from(text, 'utf16le');
const open = (name, content, options = {}) =>
  openItems(bytesInMemory(name, Buffer.from(content)), {
    sha256: String,
    otherApis: ['gremlin'],
    note: () => undefined,
    ...options,
  });
const read = async (...given) => Array.from((await open(...given)).rows, ({ text }) => text).join();

/** Each has its text in line 2. */
const FILES = {
  'a.csv': 'id,name\r\n1,TEXT\r\n',
  'a.tsv': 'id\tname\r1\tTEXT',
  'a.json': '[\n{"id":"1","name":"TEXT"}]',
  'a.jsonl': '{"id":"0"}\n{"id":"1","name":"TEXT"}\n',
  'a.graphson': '\n{"id":1,"label":"a","outE":{},"properties":{"name":[{"id":2,"value":"TEXT"}]}}\n',
  'a.graphml':
    '<graphml><key id="n" for="node" attr.name="name"/><graph>\n<node id="1"><data key="n">TEXT</data></node></graph></graphml>',
};

test.each([
  ['windows-1252', 'Zoë 5 €', 'Zo\xeb 5 \x80'],
  ['windows-1250', 'Łódź', '\xa3\xf3d\x9f'],
  ['windows-1251', 'Привет', '\xcf\xf0\xe8\xe2\xe5\xf2'],
  // The second byte of 表 is that of a backslash.
  ['shift_jis', '日本表', '\x93\xfa\x96\x7b\x95\x5c'],
])('%s is refused unless it is named, in every format', async (encoding, text, bytes) => {
  for (const [name, form] of Object.entries(FILES)) {
    const content = latin1(form.replace('TEXT', bytes));
    await expect(open(name, content)).rejects.toThrow(`${name}, line 2: the text is not valid UTF-8`);
    const clean = await read(name, form.replace('TEXT', text));
    expect(clean).toContain(text);
    expect(await read(name, content, { encoding })).toBe(clean);
  }
});

test.each(['Zoe', 'Привет', 'Zoë €'])('UTF-16 needs a mark or its name: %s', async (text) => {
  for (const [name, form] of Object.entries(FILES)) {
    const plain = form.replace('TEXT', text);
    const clean = await read(name, plain);
    for (const encoding of ['utf-16le', 'utf-16be']) {
      const encode = (all) => (encoding === 'utf-16le' ? utf16(all) : utf16(all).swap16());
      expect(await read(name, encode(`\ufeff${plain}`))).toBe(clean);
      expect(await read(name, encode(plain), { encoding })).toBe(clean);
      for (const wrong of [undefined, 'utf-8', 'windows-1252'])
        await expect(open(name, encode(plain), { encoding: wrong })).rejects.toMatchObject({
          message: expect.stringContaining('like UTF-16'),
          example: encoding,
        });
    }
  }
});

test('no other encoding is suggested where a byte order mark names one', async () => {
  const marked = Buffer.concat([Buffer.from('\ufeffid\n'), latin1('\xe9\n')]);
  await expect(open('a.csv', marked)).rejects.toMatchObject({ name: 'EncodingError', example: undefined });
});

test('UTF-16 is refused also where it has no Latin letter, or was appended to UTF-8', async () => {
  await expect(open('a.csv', utf16('имя\nИван\n'))).rejects.toThrow('like UTF-16');
  const appended = Buffer.concat([Buffer.from('\ufeffid,n\r\n1,a\r\n'), utf16('2,b\r\n')]);
  await expect(open('a.csv', appended)).rejects.toThrow('line 3: the text has NUL bytes');
});

test('ISO-2022-JP, which is also valid UTF-8, needs its name', async () => {
  const file = 'id,n\n1,\x1b$BF|K\\\x1b(B\n';
  await expect(open('a.csv', file)).rejects.toMatchObject({
    message: expect.stringContaining('line 2: the text has escape sequences'),
    example: 'iso-2022-jp',
  });
  expect(await read('a.csv', file, { encoding: 'iso-2022-jp' })).toBe('{"id":"1","n":"日本"}');
  expect(await read('a.csv', file, { encoding: 'utf-8' })).toContain('\\u001b$B');
  expect(await read('a.csv', 'id,n\n1,\x1b[31mred\x1b(B\n')).toContain('red');
});

test('a NUL in a cell and a replacement character are data', async () => {
  expect(await read('a.csv', 'id,n\n1,a\0b\ufffd\n')).toBe('{"id":"1","n":"a\\u0000b\ufffd"}');
});

test.each([-2, -1, 0, 1, 2])(
  'the line of a bad byte is right %i bytes from the end of a chunk',
  async (shift) => {
    const good = `${'id\r\n\ufffd\r\n'.padEnd(CHUNK_BYTES - 4 + shift, 'x')}\r\n`;
    for (const bad of ['\xe9\r\nb\r\n', '\xe2\x82'])
      await expect(open('a.csv', Buffer.concat([Buffer.from(good), latin1(bad)]))).rejects.toThrow('line 4:');
  },
);

test('a named encoding is strict too, and must exist', async () => {
  const content = latin1('id\n\x93\xfa\n\x82\n');
  await expect(open('a.csv', content, { encoding: 'sjis' })).rejects.toThrow(
    'line 3: the text is not valid SHIFT_JIS',
  );
  await expect(open('a.csv', content, { encoding: 'ansi' })).rejects.toThrow("'ansi' is no known encoding");
});

test('a mark overrides the named encoding with a note, and XML may declare its own', async () => {
  const notes = [];
  const options = { encoding: 'windows-1252', note: (note) => notes.push(note) };
  expect(await read('a.csv', '\ufeffid\nZoë\n', options)).toBe('{"id":"Zoë"}');
  expect(notes).toEqual([expect.stringContaining('read as utf-8')]);
  const xml = `<?xml version="1.0" encoding="ISO-8859-2"?>${FILES['a.graphml'].replace('TEXT', '\xa3')}`;
  expect(await read('a.graphml', latin1(xml))).toContain('Ł');
});
