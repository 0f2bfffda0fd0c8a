import type { Access, IndexCoverage, Value } from '../../scan/index.ts';

/** A plan with a longer string parameter is not cached. */
const TEXT_LENGTH_MAX = 256;

/** The access for each term that does not depend on parameters; undefined for the other terms. */
export type Constants = readonly (Access | undefined)[];

/**
 * Caches a query's latest access path. Many queries repeat with the same parameters, and then need no
 * planning. With other parameters, only the terms that depend on them are planned again.
 */
export class LastAccess {
  #access: Access | undefined;
  #constants: Constants | undefined;
  #indexes: IndexCoverage | undefined;
  #parameters: readonly Value[] = [];

  /** Undefined if the cached access was planned for other indexes or parameters. */
  find(indexes: IndexCoverage, parameters: readonly Value[]): Access | undefined {
    if (indexes !== this.#indexes) return undefined;
    for (let i = 0; i < parameters.length; i++) {
      if (parameters[i] !== this.#parameters[i]) return undefined;
    }
    return this.#access;
  }

  /** Undefined when none were kept for these indexes. */
  constantsFor(indexes: IndexCoverage): Constants | undefined {
    return indexes === this.#indexes ? this.#constants : undefined;
  }

  keep(
    access: Access,
    constants: Constants | undefined,
    indexes: IndexCoverage,
    parameters: readonly Value[],
  ): void {
    for (const value of parameters) if (!isSmall(value)) return;
    this.#access = access;
    this.#constants = constants;
    this.#indexes = indexes;
    this.#parameters = parameters;
  }
}

function isSmall(value: Value): boolean {
  return typeof value === 'string' ? value.length <= TEXT_LENGTH_MAX : typeof value !== 'object';
}
