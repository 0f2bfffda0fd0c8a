// A seeded graph, and seeded traversals whose results do not depend on the order in which a server works.
// They stay clear of the differences that scripts.mjs accepts.
const VERTICES = 12;
const EDGES = 26;

/** mulberry32 */
export function seeded(seed) {
  let state = seed;
  const next = () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
  const below = (end) => Math.floor(next() * end);
  return { below, pick: (...choices) => choices[below(choices.length)] };
}

/** Each property has one type of number, and some vertices lack `age` or `tag`. */
export function graphScripts({ below, pick }) {
  const vertices = Array.from({ length: VERTICES }, (_, n) => {
    const age = below(4) > 0 ? `.property('age', ${20 + below(6)})` : '';
    const tags = Array.from({ length: below(3) }, () => `.property(list, 'tag', '${pick('a', 'b', 'c')}')`);
    const numbers = `.property('rank', ${below(5)}L).property('score', ${below(8) / 2}d)`;
    return `g.addV('${pick('person', 'place')}').property(T.id, 'v${n}').property('name', 'n${n}')${numbers}${age}${tags.join('')}`;
  });
  const edges = Array.from({ length: EDGES }, (_, n) => {
    const ends = `g.V('v${below(VERTICES)}').addE('${pick('knows', 'likes')}').to(__.V('v${below(VERTICES)}'))`;
    return `${ends}.property(T.id, 'e${n}').property('weight', ${below(5) / 2}d).property('since', ${below(4)}L)`;
  });
  return [...vertices, ...edges];
}

class Generator {
  constructor({ below, pick }) {
    this.below = below;
    this.pick = pick;
  }

  /** Calls one of the functions. */
  any(...choices) {
    return this.pick(...choices)();
  }

  some(step, countMax) {
    return Array.from({ length: this.below(countMax + 1) }, step).join('');
  }

  predicate(value) {
    return this.any(
      () => `${this.pick('eq', 'neq', 'lt', 'lte', 'gt', 'gte')}(${value()})`,
      () => `${this.pick('between', 'inside', 'outside')}(${value()}, ${value()})`,
      () => `gt(${value()}).${this.pick('and', 'or')}(lt(${value()}))`,
    );
  }

  smallTest() {
    return this.predicate(() => `${this.below(4)}${this.pick('', 'L', '.0d', '.5d')}`);
  }

  id() {
    return `'v${this.below(VERTICES + 1)}'`;
  }

  labels() {
    return this.pick('', '', "'knows'", "'likes'", "'knows', 'likes'");
  }

  hop() {
    return `${this.pick('out', 'in', 'both')}(${this.labels()})`;
  }

  /** A child traversal from vertices to vertices. */
  child(depth) {
    return `__${this.vertexStep(depth + 1)}${this.some(() => this.vertexStep(depth + 1), 1)}`;
  }

  vertexStep(depth = 0) {
    const { pick, below } = this;
    const plain = [
      () => this.hop(),
      () => this.hop(),
      () =>
        `${pick('outE', 'inE', 'bothE')}(${this.labels()})${this.some(() => this.edgeFilter(), 1)}.${pick('inV', 'outV', 'bothV')}()`,
      () => `${pick('outE', 'inE', 'bothE')}(${this.labels()}).otherV()`,
      () => `has('${pick('rank', 'score')}', ${this.smallTest()})`,
      () => `has('age', ${this.predicate(() => 20 + below(6))})`,
      () => `has('tag', ${pick("'a'", "within('b', 'c')", "without('a')", "neq('b')")})`,
      () =>
        `has('name', ${pick('startingWith', 'endingWith', 'containing', 'notContaining')}('${pick('n1', '1', '')}'))`,
      () =>
        pick(
          "has('age')",
          "hasNot('tag')",
          "hasLabel('person')",
          `hasId('v${below(6)}', 'v${6 + below(7)}')`,
        ),
    ];
    const child = () => this.child(depth);
    const nested = [
      () => `${pick('where', 'not', 'filter', 'optional', 'flatMap', 'local')}(${child()})`,
      () => `${pick('and', 'or', 'union', 'coalesce')}(${child()}, ${child()})`,
      () => `choose(${child()}, ${child()}, ${child()})`,
      () => `where(__.${this.hop()}.count().is(${pick('eq', 'neq', 'lt', 'lte', 'gt', 'gte')}(${below(4)})))`,
      () =>
        `repeat(__.${this.hop()}).times(${1 + below(2)})${pick('', '.emit()', ".emit(has('age'))")}.identity()`,
    ];
    return `.${this.any(...plain, ...(depth < 2 ? nested : []))}`;
  }

  edgeFilter() {
    return `.has('${this.pick('weight', 'since')}', ${this.smallTest()})`;
  }

  /** A child traversal with one result for every vertex. */
  total() {
    return this.any(
      () => `__.values('${this.pick('name', 'rank', 'score')}')`,
      () => `__.${this.hop()}.count()`,
      () => this.pick('__.label()', "__.coalesce(values('age'), constant(0))", "__.values('tag').count()"),
    );
  }

  fromNumbers() {
    return this.any(
      () => '',
      () => `.${this.pick('sum', 'mean', 'min', 'max', 'count', 'dedup', 'groupCount', 'fold')}()`,
      () => `.fold().${this.pick('sum', 'mean', 'min', 'max', 'count', 'dedup')}(local)`,
      () => `.is(${this.smallTest()})`,
      () => `.math('_ ${this.pick('+', '-', '*')} ${1 + this.below(3)}')`,
      () => `.dedup().fold(${this.pick('0', '1L', '0.5d')}, ${this.pick('sum', 'minus', 'sum')})`,
      () => `.order().by(${this.pick('asc', 'desc')})${this.slice()}${this.pick('', '.fold()')}`,
      () => '.asString()',
    );
  }

  slice() {
    const count = () => this.below(4);
    return this.pick(
      '',
      `.limit(${count()})`,
      `.skip(${count()})`,
      `.tail(${count()})`,
      `.range(1, ${1 + count()})`,
    );
  }

  /** The last steps, after vertices. */
  ending() {
    const { pick } = this;
    return this.any(
      () =>
        pick('', '.id()', '.label()', '.count()', '.dedup()', '.dedup().count()', '.fold()', '.properties()'),
      () =>
        pick(
          '.values()',
          '.valueMap()',
          ".valueMap('name', 'tag')",
          ".elementMap('name', 'age')",
          '.valueMap(true)',
        ),
      () => `.values('${pick('age', 'rank', 'score')}')${this.fromNumbers()}`,
      () => `.bothE().values('${pick('weight', 'since')}')${this.fromNumbers()}`,
      () => `.outE()${pick('', '.valueMap()', '.elementMap()', '.properties()', '.groupCount().by(label)')}`,
      () =>
        `.values('name').${pick('toUpper()', 'length()', "concat('!')", 'substring(1)', 'reverse()', "split('1')")}`,
      () => `.project('a', 'b').by(${this.total()}).by(${this.total()})`,
      () => `.groupCount().by(${pick(this.total(), "'age'")})`,
      () =>
        `.group().by(${this.total()}).by(${pick('__.count()', "'name'", "__.values('rank').sum()", "__.values('score').mean()", "__.out().values('name').fold()")})`,
      () => `.order().by(${this.total()}, ${pick('asc', 'desc')}).by('name')${this.slice()}.values('name')`,
      () =>
        `.as('x').${this.hop()}.as('y')${pick('', ".where(neq('x'))", ".where('x', gt('y')).by('rank')")}.select('x', 'y').by('name')`,
      () => `.${pick('aggregate', 'groupCount')}('x').by('rank').cap('x')`,
      () =>
        `.sack(assign).by('rank').outE().sack(${pick('sum', 'mult', 'minus')}).by('${pick('weight', 'since')}').sack()`,
    );
  }

  traversal() {
    const start = `g.V(${this.pick('', '', this.id(), `${this.id()}, ${this.id()}`)})`;
    if (this.below(8) > 0) return start + this.some(() => this.vertexStep(), 3) + this.ending();
    const hops = this.some(() => `.${this.hop()}${this.pick('', '.simplePath()', ".as('p')")}`, 3);
    return (
      start +
      hops +
      this.pick('.path()', ".path().by('name')", '.cyclicPath().count()', '.path().count(local)')
    );
  }
}

export function randomTraversals(random, count) {
  const generator = new Generator(random);
  return Array.from({ length: count }, () => generator.traversal());
}
