import { type ContainerRecord, formerRangesOf, rangeById, rangeIdOf } from '../../../src/account/index.ts';
import { assert } from '../../../src/base/index.ts';
import type { ClientRequest } from '../environment/region-under-test.ts';
import type { Cell } from './cells.ts';

/** Stands before a token as it was given: what that says of one cell, for the checkers. */
const CELL = 'cell';
/** Decision 091. Read here by code of our own, so that the product's cannot hide. */
const LANE_WIDTH = 10_000;
const EPOCHS = 1_000;

interface Token {
  readonly version: number;
  readonly positions: ReadonlyMap<number, number>;
}

/**
 * Session tokens where ranges are merged. Half of the clients send a token as they got it, like the official
 * one for JavaScript. The others do as those for .NET and Java: for a range of which they have no token, they
 * fold those of its parents into one.
 */
export class ClientTokens {
  readonly #container: () => ContainerRecord;
  readonly #epoch: () => number;
  /** By session, then by range. */
  readonly #latest = new Map<number, Map<string, Token>>();
  #folded = 0;

  /** Both as they are now. */
  constructor(container: () => ContainerRecord, epoch: () => number) {
    this.#epoch = epoch;
    this.#container = container;
  }

  tally(): ReadonlyMap<string, number> {
    return new Map([['session tokens folded', this.#folded]]);
  }

  /** What a client keeps of the token of an answer about `cell`. */
  kept(header: string, cell: Cell, { session }: ClientRequest): string {
    const container = this.#container();
    const record = cell.record(container);
    if (record === undefined || container.merges === undefined) return header;
    const entries = header.split(',').map(parse);
    const latest = this.#latest.get(session) ?? new Map<string, Token>();
    this.#latest.set(session, latest);
    for (const [rangeId, token] of entries) latest.set(rangeId, token);
    const own = new Set([record.id, ...record.parents].map((id) => Number(id) + 1));
    const inLanes = entries.flatMap(([, { positions }]) =>
      [...positions].filter(([region]) => own.has(Math.floor(region / LANE_WIDTH))),
    );
    if (inLanes.length === 0) return header;
    const positions = new Map(inLanes.map(([region, n]) => [region % LANE_WIDTH, n]));
    return `${format(CELL, { version: entries[0]?.[1].version ?? 0, positions })},${header}`;
  }

  /** The header for a request about `cell`, from what `kept` gave. */
  sent({ sessionToken, client, session }: ClientRequest, cell: Cell): string | undefined {
    const container = this.#container();
    if (sessionToken === undefined || container.merges === undefined) return sessionToken;
    const given = sessionToken.split(',').filter((one) => !one.startsWith(CELL));
    const record = cell.record(container);
    const [only] = given;
    if (client % 2 === 0 || record?.listing === undefined || only === undefined || given.length > 1)
      return given.join(',');
    const [rangeId, token] = parse(only);
    const former = formerRangesOf(record);
    // An older one may name a write that was lost: once it is folded, nobody can refuse it for that.
    if (!former.includes(rangeId) || token.version % EPOCHS !== this.#epoch()) return only;
    const others = rangeById(container, rangeIdOf(record)).parents.filter((id) => !former.includes(id));
    const known = others.flatMap((id) => this.#latest.get(session)?.get(id) ?? []);
    if (known.length > 0) this.#folded += 1;
    return format(rangeIdOf(record), known.reduce(folded, token));
  }
}

/** The regions of the higher version, each with the higher position. */
function folded(one: Token, other: Token): Token {
  const regionsOf = ({ positions }: Token) => [...positions.keys()].join();
  assert(one.version !== other.version || regionsOf(one) === regionsOf(other), 'clients can fold tokens');
  const [lower, higher] = one.version < other.version ? [one, other] : [other, one];
  const positions = [...higher.positions].map(([region, n]): [number, number] => [
    region,
    Math.max(n, lower.positions.get(region) ?? 0),
  ]);
  return { version: higher.version, positions: new Map(positions) };
}

function parse(text: string): [rangeId: string, token: Token] {
  const [rangeId = '', position = ''] = text.split(':');
  const [version, , ...locals] = position.split('#');
  const positions = locals.map((local) => local.split('=').map(Number) as [number, number]);
  return [rangeId, { version: Number(version), positions: new Map(positions) }];
}

function format(rangeId: string, { version, positions }: Token): string {
  return `${rangeId}:${version}#0${[...positions].map(([region, n]) => `#${region}=${n}`).join('')}`;
}
