import type { Access, IndexCoverage, Value } from '../../scan/index.ts';

/** Longer texts are not held on to. */
const TEXT_LENGTH_MAX = 256;

/** Of a condition's terms those that are the same for all parameters; undefined in the places of others. */
export type Constants = readonly (Access | undefined)[];

/**
 * The access that a query had last. Many queries come again with the same parameters, some of them all the
 * time, and then there is nothing to be planned. For others only what depends on them is.
 */
export class LastAccess {
  #access: Access | undefined;
  #constants: Constants | undefined;
  #indexes: IndexCoverage | undefined;
  #parameters: readonly Value[] = [];

  /** Undefined when the last one was for other indexes or parameters. */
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
