/**
 * Finds the most expensive partition keys in bounded memory. It is exact up to KEYS_MAX keys. Beyond that it
 * forgets cheap keys, so its figures are lower bounds.
 */
import { cut, NAME_LENGTH_MAX } from '../operation-report.ts';
import type { CostApi, KeyCosts } from './cost-report.ts';

interface Figures {
  requests: number;
  requestUnits: number;
}

export interface ContainerKeys {
  readonly api: CostApi;
  readonly container: string;
  /** The keys of one short scalar, by that value. Most keys are, and making their text would be slow. */
  byValue: Map<unknown, Figures>;
  /** The other keys, by their JSON text. */
  byText: Map<unknown, Figures>;
}

const KEYS_MAX = 4096;
const KEYS_SENT_MAX = 200;
/** V8 copies a shorter part of a string. A longer one may keep the whole request in memory. */
const SLICE_LENGTH_MIN = 13;

export class KeyTally {
  readonly #containers: ContainerKeys[] = [];
  #count = 0;
  #requestUnits = 0;

  open(api: CostApi, container: string): ContainerKeys {
    const keys = { api, container, byValue: new Map(), byText: new Map() };
    this.#containers.push(keys);
    return keys;
  }

  add(keys: ContainerKeys, key: readonly unknown[], charge: number): void {
    if (this.#count >= KEYS_MAX) this.#forgetCheapKeys();
    const value = key.length === 1 ? (key[0] ?? null) : key;
    const isPlain =
      typeof value === 'string'
        ? value.length < NAME_LENGTH_MAX
        : value === null || typeof value !== 'object';
    const figuresByKey = isPlain ? keys.byValue : keys.byText;
    const id = isPlain ? value : cut(JSON.stringify(value), NAME_LENGTH_MAX);
    const known = figuresByKey.get(id);
    this.#requestUnits += charge;
    if (known !== undefined) {
      known.requests++;
      known.requestUnits += charge;
      return;
    }
    const mayBeSlice = typeof value === 'string' && isPlain && value.length >= SLICE_LENGTH_MIN;
    figuresByKey.set(mayBeSlice ? JSON.parse(JSON.stringify(value)) : id, {
      requests: 1,
      requestUnits: charge,
    });
    this.#count++;
  }

  /** The most expensive first. */
  hottest(): KeyCosts[] {
    const all = this.#containers.flatMap(({ api, container, byValue, byText }) => [
      ...Array.from(byValue, ([value, figures]) => ({
        api,
        container,
        partitionKey: JSON.stringify(value),
        ...figures,
      })),
      ...Array.from(byText, ([text, figures]) => ({
        api,
        container,
        partitionKey: String(text),
        ...figures,
      })),
    ]);
    return all.sort((a, b) => b.requestUnits - a.requestUnits).slice(0, KEYS_SENT_MAX);
  }

  /** At most half of the keys can exceed twice the mean, so each pass makes room for as many new ones. */
  #forgetCheapKeys(): void {
    const bound = (2 * this.#requestUnits) / this.#count;
    this.#count = 0;
    this.#requestUnits = 0;
    const expensive = (all: Map<unknown, Figures>): Map<unknown, Figures> => {
      const kept = new Map<unknown, Figures>();
      all.forEach((figures, id) => {
        if (figures.requestUnits <= bound) return;
        kept.set(id, figures);
        this.#requestUnits += figures.requestUnits;
      });
      this.#count += kept.size;
      return kept;
    };
    for (const keys of this.#containers) {
      if (keys.byValue.size > 0) keys.byValue = expensive(keys.byValue);
      if (keys.byText.size > 0) keys.byText = expensive(keys.byText);
    }
  }
}
