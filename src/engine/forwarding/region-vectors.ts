/** The writes that one region is known to have had, by partition. */
import type { AccountState, PartitionRecord } from '../../account/index.ts';
import { parseSessionTokens, VersionVector } from '../../causality/index.ts';
import type { Position } from '../links/questions.ts';
import { partitionsAt } from './positions.ts';

export class RegionVectors {
  /** A record is immutable, so an entry ends with a change of its partition. */
  readonly #vectors = new WeakMap<PartitionRecord, VersionVector>();

  note(account: AccountState, positions: readonly Position[]): this {
    for (const [record, vector] of vectorsOf(account, positions)) {
      const known = this.#vectors.get(record) ?? new VersionVector();
      known.join(vector);
      this.#vectors.set(record, known);
    }
    return this;
  }

  /** A deleted container demands nothing. */
  covers(account: AccountState, positions: readonly Position[]): boolean {
    return vectorsOf(account, positions).every(
      ([record, vector]) => this.#vectors.get(record)?.coversAll(vector) === true,
    );
  }

  knows(record: PartitionRecord): boolean {
    return this.#vectors.has(record);
  }
}

function vectorsOf(
  { containers }: AccountState,
  positions: readonly Position[],
): (readonly [PartitionRecord, VersionVector])[] {
  return positions.flatMap((position) => {
    const container = containers[position.containerRid];
    const vector = parseSessionTokens(position.sessionToken, [position.rangeId]);
    if (container === undefined || vector === undefined) return [];
    return partitionsAt(container, position).map((record) => [record, vector] as const);
  });
}
