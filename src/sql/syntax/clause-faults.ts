/** Errors for clauses that each parse, but are not allowed together or in their position. */
import type { Query, Source } from './syntax.ts';
import type { Location, QueryFault } from './syntax-error.ts';

/** Clauses that a subquery cannot have. */
const SUBQUERY_FAULTS = {
  ORDER: { code: 'SC2202', message: "'ORDER BY' is not supported in subqueries." },
  RANK: { code: 'SC2228', message: 'The ORDER BY RANK clause is not supported in subqueries.' },
  TOP: { code: 'SC2203', message: "'TOP' is not supported in subqueries." },
  OFFSET: { code: 'SC2204', message: "'OFFSET LIMIT' clause is not supported in subqueries." },
};

/** The locations of a query's clauses in the text; undefined for a clause that is absent. */
export interface ClauseLocations {
  readonly query: Location;
  readonly top: Location | undefined;
  readonly order: Location | undefined;
  readonly offset: Location | undefined;
}

export function subqueryFaults({ isRanked }: Query, { top, order, offset }: ClauseLocations): QueryFault[] {
  return [
    ...(order ? [{ ...SUBQUERY_FAULTS[isRanked ? 'RANK' : 'ORDER'], location: order }] : []),
    ...(top ? [{ ...SUBQUERY_FAULTS.TOP, location: top }] : []),
    ...(offset ? [{ ...SUBQUERY_FAULTS.OFFSET, location: offset }] : []),
  ];
}

/** The clause errors of a top-level query. */
export function queryFaults(
  { isRanked, from }: Query,
  { query, top, offset }: ClauseLocations,
): QueryFault[] {
  const faults = isRanked ? rankedSourceFaults(from ?? []) : [];
  if (top === undefined || offset === undefined) return faults;
  const message = 'A TOP cannot be used in the same query or subquery as an OFFSET.';
  return [{ code: 'SC2205', message, location: query }, ...faults];
}

/** The errors for FROM sources that ORDER BY RANK does not allow. */
function rankedSourceFaults(from: readonly Source[]): QueryFault[] {
  const faults: QueryFault[] = [];
  const last = from.at(-1);
  const [first] = from;
  if (first !== last && first !== undefined && last !== undefined) {
    const message = 'The JOIN operator is not allowed with the ORDER BY RANK clause.';
    const location = { start: first.location.start, end: last.location.end };
    faults.push({ code: 'SC2224', message, location });
  }
  for (const { collection, iterates, location } of from) {
    if (iterates) {
      const message = 'The FROM clause with the IN operator is not allowed with the ORDER BY RANK clause.';
      faults.push({ code: 'SC2223', message, location });
    }
    if (collection.kind === 'subquery') {
      const message = 'Subqueries in the FROM clause are not allowed with the ORDER BY RANK clause.';
      faults.push({ code: 'SC2225', message, location: collection.location });
    }
  }
  return faults;
}

/** The error for `SELECT *` without FROM. */
export function missingFrom(location: Location): QueryFault {
  const message = "Syntax error, 'SELECT *' is not valid if FROM clause is omitted.";
  return { code: 'SC1021', message, location };
}
