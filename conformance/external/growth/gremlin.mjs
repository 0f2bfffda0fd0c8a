// Traversals for `run.mjs`. The `size` vertices form a chain, and the vertex `hub` has an edge to each.
import { connect, createGraph } from '../../harness/gremlin.mjs';

const BATCH = 100;

export async function open({ regions, apis }, size) {
  const container = await createGraph(regions[0].endpoint, `g${size}`, '/pk');
  // A time to live switches off the cache of hops, which would hide what a traversal reads.
  await container.replace({ ...(await container.read()).resource, defaultTtl: -1 });
  const client = connect(apis.gremlin, `g${size}`);
  const run = async (text) => (await client.submit(text)).attributes.get('x-ms-total-request-charge');
  await run("g.addV('hub').property(id, 'hub').property('pk', 'hub')");
  for (let start = 0; start < size; start += BATCH) {
    const steps = Array.from({ length: BATCH }, (_, at) => {
      const n = start + at;
      const vertex = `addV('user').property(id, 'u${n}').property('pk', 'p${n >> 3}').property('n', ${n})`;
      return `${vertex}.property('g', ${n % 3}).as('v${at + 1}').addE('next').from('v${at}')`;
    });
    await run(`g.V('${start === 0 ? 'hub' : `u${start - 1}`}').as('v0').${steps.join('.')}.count()`);
  }
  await run(
    "g.V('hub').as('h').V().hasLabel('user').as('u').addE('f').from('h').property('w', select('u').values('n')).count()",
  );
  return { run, close: () => client.close() };
}

/** One request, and how its work may grow with the data. */
export function generate({ below, pick }) {
  const n = 10 + below(400);
  const byValue = (key) =>
    pick(
      `has('${key}', ${pick(n, `within(${n}, 3)`, `between(${n}, ${n + 4})`, `eq(${n}).or(lt(3))`)})`,
      `or(has('${key}', ${n}), has('${key}', 7))`,
      `${pick('where', 'filter', 'and')}(${pick(`has('${key}', ${n})`, `values('${key}').is(${n})`)})`,
      `${pick("hasNot('z')", 'dedup()', `order().by('${key}')`, "not(has('z'))")}.has('${key}', ${n})`,
    );
  const rare = pick(
    byValue('n'),
    byValue('n'),
    `hasId('u${n}')`,
    `has('g', 1).has('pk', 'p${n >> 3}')`,
    `or(hasId('u${n}'), has('n', 2))`,
  );
  const [hub, user] = ["g.V('hub')", `g.V('u${n}')`];
  const many = pick(
    'g.V()',
    "g.V().has('g', 1)",
    "g.V().hasLabel('user')",
    `${hub}.out('f')`,
    `${hub}.outE().inV()`,
    'g.E().inV()',
  );
  const few = pick(
    `g.V().${rare}`,
    `${hub}.${pick("out('f')", 'both()', "outE('f').inV()", 'bothE().otherV()')}.${rare}`,
    `${hub}.${pick('outE()', "bothE('f')")}.where(${pick('inV', 'otherV')}().${rare}).inV()`,
    `${pick('g.E()', `${hub}.outE('f')`)}.${byValue('w')}.inV()`,
    `${user}.as('u').V('hub').${pick("out().where(eq('u'))", "outE().where(inV().as('u')).inV()", "where(out('f').as('u'))")}`,
    `${hub}.${pick('where', 'not')}(${pick(`out().${rare}`, 'outE()', 'out().count().is(gt(3))')})`,
    `${many}.${pick('limit(5)', 'dedup().range(2, 6)', "where(out('next')).limit(3)")}`,
    pick(
      `${user}.repeat(out('next')).${pick('times(3)', `until(hasId('u${n + 4}'))`)}`,
      `g.mergeE([(T.label): 'f', (Direction.OUT): 'hub', (Direction.IN): 'u${n}']).inV()`,
      `g.mergeV([n: ${n}])`,
      `${user}.as('u').V('hub').coalesce(outE('f').where(inV().as('u')), addE('f').to('u')).inV()`,
      `${user}.sideEffect(addE('gone').from(V('hub')).drop())`,
    ),
  );
  const onward = pick(
    '',
    '',
    ".out('next')",
    ".where(__.in('next'))",
    ".local(both('next').limit(1))",
    ".optional(out('next'))",
  );
  const end = pick(
    'count()',
    'dedup().count()',
    "values('n').sum()",
    "groupCount().by('g')",
    "order().by('n', desc).limit(3).id()",
    'path().count()',
    "group().by('n').by(outE('next').count()).count(local)",
    "aggregate('x').out('next').where(without('x')).count()",
    'fold().unfold().count()',
    "project('d').by(inE().count()).count()",
    "as('a').in('f').where(out('f').as('a')).count()",
  );
  return below(5) > 0
    ? { text: `${few}${onward}.${end}`, growth: 'constant' }
    : { text: `${many}${onward}.${end}`, growth: 'linear' };
}
