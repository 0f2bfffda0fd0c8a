import { expect, test } from 'vitest';
import { rootOf } from './store-client.ts';

const read = (text) => rootOf({ body: Buffer.from(text) }, 'List');

test('a listing has its entries in arrays, and its texts as they are', () => {
  const entries = ['<Key> a&amp;&#x42;&#13;é </Key>', '<Key><![CDATA[<007>]]></Key><Size>007</Size>'];
  const contents = entries.map((entry) => `\n <Contents>${entry}</Contents>`).join('');
  const start = '\ufeff<?xml version="1.0" encoding="utf-8"?>\n  <List xmlns="urn:x">';
  expect(read(`${start}${contents}<Blobs><Blob><Name>b</Name></Blob></Blobs><Next /></List>\n`)).toEqual({
    Contents: [{ Key: ' a&B\ré ' }, { Key: '<007>', Size: '007' }],
    Blobs: { Blob: [{ Name: 'b' }] },
    Next: '',
  });
});

test.each(['', 'Bad Gateway', '<Error/>', '<List><A>1</A>', '<List><A>1</B></List>', '<List></List><A'])(
  '%j is no listing',
  (text) => expect(read(text)).toBeUndefined(),
);

test('a forbidden character and a declared entity stay unexpanded', () => {
  expect(read('<!DOCTYPE List [<!ENTITY e "x">]><List><A>&#x1;&e;</A></List>')).toEqual({ A: '&#x1;&e;' });
});

test('a full page may have thousands of entities', () => {
  const entry = '<Contents><ETag>&quot;1&quot;</ETag></Contents>';
  expect(read(`<List>${entry.repeat(5000)}</List>`).Contents).toEqual(Array(5000).fill({ ETag: '"1"' }));
});
