import { expect, test } from 'vitest';
import { readInitScripts } from './init-scripts.ts';

const read = (...texts: string[]) => {
  const notes = [];
  const scripts = texts.map((text, place) => ({ path: `${place}.csh`, text }));
  return { databases: readInitScripts(scripts, (note) => notes.push(note)), notes };
};

test('scripts share one session, and their text stays text', () => {
  const { databases, notes } = read(
    "\ufeff# It's a comment\r\nmkdb shop; mkcon orders /a,/b --database=shop\r\ncd shop\r\n",
    `mkitem -container orders '{"id":"1",\n"t":"it''s; # | fine"}'
     cd orders
     echo '[{"id":"2"},{"id":"3"}]' | mkitem
     query "SELECT * FROM c WHERE c.id = '1'"
     cd ../..; mkitem --db shop --con="orders" {"id":"4 5"}`,
  );
  const items = [{ id: '1', t: "it's; # | fine" }, { id: '2' }, { id: '3' }, { id: '4 5' }];
  expect(databases).toEqual([{ id: 'shop', containers: [{ id: 'orders', partitionKey: '/a,/b', items }] }]);
  expect(notes).toEqual(['1.csh, line 5: query is skipped, because it only prints']);
});

test('loops, variables and commands of its own', () => {
  const { databases, notes } = read(
    `$db = 'shop'
     def stock [name count] {
       # It's a comment with a }
       mkcon $name /id --db=$db
       for $size in ['S', "L"] {
         echo $"{\\"id\\":\\"$name-$size\\",\\"n\\":$count}" | mkitem --db $db --con $name
         echo done
       }
     }
     mkdb $db`,
    `for $kind in [{name: 'hats', n: 2}] { stock $kind.name $kind.n; cd $"$db/hats" }
     mkitem { id: 'last', of: $kind.name, text: "$kind: {" }`,
  );
  const items = [
    { id: 'hats-S', n: 2 },
    { id: 'hats-L', n: 2 },
    { id: 'last', of: 'hats', text: '$kind: {' },
  ];
  expect(databases).toEqual([{ id: 'shop', containers: [{ id: 'hats', partitionKey: '/id', items }] }]);
  expect(notes).toEqual(['0.csh, line 7: echo is skipped, because it only prints']);
});

test.each([
  ['for $x in [1] { mkdb $y }', 'has no value'],
  ['for $x in [1] { mkdb e', 'needs braces'],
  ['for $x in (ls) { mkdb e }', 'needs an array'],
  ['def again { again }; again', 'nested over'],
  ['while true { mkdb e }', 'runs only'],
  ['rm x', 'runs only'],
  ['mkcon c /a /unique --db=d', 'runs only'],
  ['mkcon c /a --ru=400', 'option --ru'],
  ['mkcon c /a', "database ''"],
  ["mkitem --db=d --con=c '{}'", "container 'c'"],
  ['ls | rm', 'pipe'],
])('%s is refused with its place', (command, reason) => {
  expect(() => read(`mkdb d\n${command}`)).toThrow(new RegExp(`^0.csh, line 2: .*${reason}`));
});
