// From a query's text to its plan: reading, compiling, and choosing indexes for the parameters. No server.
import { compileIndexingPolicy } from '../../dist/index/index.js';
import { compileQuery, frameFor } from '../../dist/sql/binder/compiled-query.js';
import { withComposites } from '../../dist/sql/planner/composite-access.js';
import { planAccess, planOrder } from '../../dist/sql/planner/plan.js';

/** The first of them warm up: a server has planned thousands of texts before long. */
const ROUNDS = 41;
const WARM_UP_ROUNDS = 20;
/** As many as stay in the processor's cache, as a text does that has just been received. */
const TEXTS_PER_ROUND = 1_000;
const KNOWN_ROUNDS = 401;
const KNOWN_WARM_UP_ROUNDS = 200;

/** Each has 200 characters once a number of seven digits stands for `#`, which makes the text another one. */
const QUERIES = {
  'conditions and an order':
    'SELECT TOP 10 c.id, c.home.zip FROM c WHERE (c.kind = "user" OR c.kind IN ("admin", "bot")) AND ' +
    'c.age BETWEEN @low AND # AND STARTSWITH(c.at, "Al") AND NOT IS_DEFINED(c.gone) ORDER BY c.age DESC',
  'groups of a JOIN':
    'SELECT c.kind, COUNT(1) AS n, MAX(t.weight) AS top FROM c JOIN t IN c.tags WHERE t.weight > @low AND ' +
    'c.code < # AND EXISTS(SELECT VALUE p FROM p IN c.parts WHERE p.name = t.name) GROUP BY c.kind',
  'one equality': `SELECT * FROM c WHERE c["group"] = @low AND c.number != # AND c.text != "${'x'.repeat(120)}"`,
};

const indexer = compileIndexingPolicy({
  indexingMode: 'consistent',
  automatic: true,
  includedPaths: [{ path: '/*' }],
  excludedPaths: [{ path: '/"_etag"/?' }],
});
const PARAMETERS = [{ name: '@low', value: 18 }];

/**
 * Medians of processor time, by query: of texts that never came before, of the very same string again, of a
 * new string with the same text, as each request brings one, and of such a string with new parameter values.
 */
export function measurePlans() {
  let next = 1_000_000;
  const figures = {};
  for (const [name, query] of Object.entries(QUERIES)) {
    const text = () => asReceived(query.replace('#', String(next++)));
    const known = text();
    if (known.length !== 200) throw new Error(`The query of ${name} has ${known.length} characters`);
    const same = () => ({ text: known, parameters: PARAMETERS });
    const newString = () => ({ text: asReceived(known), parameters: PARAMETERS });
    // Below the number in the text, so that there is something between them.
    let low = 0;
    const newValues = () => ({ text: asReceived(known), parameters: [{ name: '@low', value: low++ }] });
    figures[name] = {
      characters: known.length,
      uncachedUs: medianUs(() => ({ text: text(), parameters: PARAMETERS }), ROUNDS, WARM_UP_ROUNDS),
      cachedUs: medianUs(same, KNOWN_ROUNDS, KNOWN_WARM_UP_ROUNDS),
      newStringUs: medianUs(newString, KNOWN_ROUNDS, KNOWN_WARM_UP_ROUNDS),
      newValuesUs: medianUs(newValues, KNOWN_ROUNDS, KNOWN_WARM_UP_ROUNDS),
    };
  }
  return figures;
}

/** A text in one piece, as out of the body of a request: one put together is slower to read. */
function asReceived(text) {
  return JSON.parse(JSON.stringify(text));
}

/** As `executePage` does it. */
function plan({ text, parameters }) {
  const compiled = compileQuery(text);
  const planned = planAccess(compiled, indexer, frameFor(compiled, parameters, {}));
  const access = withComposites(planned, indexer);
  return compiled.order.length > 0 ? planOrder(compiled, planned, indexer) : access;
}

/** Of planning a query, for queries made anew for each round. */
function medianUs(makeQuery, roundCount, warmUpCount) {
  const rounds = Array.from({ length: roundCount }, () => {
    const queries = Array.from({ length: TEXTS_PER_ROUND }, makeQuery);
    const before = process.cpuUsage();
    for (const query of queries) plan(query);
    const { user, system } = process.cpuUsage(before);
    return (user + system) / queries.length;
  });
  const warm = rounds.slice(warmUpCount).sort((a, b) => a - b);
  return warm[warm.length >> 1];
}
