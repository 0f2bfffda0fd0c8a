/** The vector indexes of a partition in memory (*vector views*), one for each rule; see vector-view.ts. */
import type { VectorRule } from '../../index/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import type { Nearest, NearestRequest } from '../../scan/index.ts';
import { ChangeHistory } from './change-history.ts';
import { rulesLacking, type SavedGraph } from './stored-vectors.ts';
import type { VectorSource } from './vector-source.ts';
import { VectorView, type VectorViewOptions } from './vector-view.ts';

export interface VectorViewsOptions extends Pick<VectorViewOptions, 'runtime' | 'memory' | 'warn'> {
  /** The partition's current LSN. All later changes must be passed to `note`. */
  readonly start: Lsn;
  readonly itemCount: () => number;
  /** Asks for a flush, which calls `takeGraphs`. */
  readonly onGraph: () => void;
}

const WAIT_MS = 100;
const PENDING: Nearest = { numbers: [], isComplete: false, isPending: true };

export class VectorViews {
  readonly #options: VectorViewsOptions;
  readonly #changes: ChangeHistory;
  /** Both by the text of the rule. */
  readonly #views = new Map<string, VectorView>();
  readonly #graphs = new Map<string, { readonly graph: SavedGraph; readonly lsn: Lsn }>();

  constructor(options: VectorViewsOptions) {
    this.#options = options;
    this.#changes = new ChangeHistory(options.start, options.itemCount);
  }

  /** Records that the entry at `lsn` changed an item, which had the number `before` and now has `after`. */
  note(lsn: Lsn, before: Incarnation | undefined, after: Incarnation | undefined): void {
    if (before !== undefined) this.#changes.add(lsn, before);
    if (after !== undefined && after !== before) this.#changes.add(lsn, after);
  }

  /** Undefined if the system refuses memory, or too much has changed since the source was opened. */
  nearest(source: VectorSource, rule: VectorRule, request: NearestRequest): Promise<Nearest | undefined> {
    const save = (graph: SavedGraph, lsn: Lsn): void => {
      this.#graphs.set(rule.text, { graph, lsn });
      this.#options.onGraph();
    };
    const view =
      this.#views.get(rule.text) ?? new VectorView({ ...this.#options, rule, changes: this.#changes, save });
    this.#views.set(rule.text, view);
    return view.nearest(source, request);
  }

  /** The answer, or one that `isPending` if it takes long. The query can then end its page in time. */
  briefly(answer: Promise<Nearest | undefined>): Promise<Nearest | undefined> {
    return new Promise((resolve, reject) => {
      const cancel = this.#options.runtime.after(WAIT_MS, () => resolve(PENDING));
      answer.then(resolve, reject).finally(cancel);
    });
  }

  /** The graphs that are due to be stored. Their directories list all changes up to now. */
  takeGraphs(): SavedGraph[] {
    const graphs = [...this.#graphs.values()].map(({ graph: { directory, ...graph }, lsn }) => {
      const later = this.#changes.between(lsn, Number.POSITIVE_INFINITY);
      if (directory === undefined || later === undefined) return graph;
      return { ...graph, directory: { ...directory, changed: [...directory.changed, ...later] } };
    });
    this.#graphs.clear();
    return graphs;
  }

  /** Frees the memory of the views whose rule is not among these. */
  keepOnly(rules: readonly VectorRule[]): void {
    for (const [text, view] of this.#views) {
      if (rulesLacking([view.rule], rules).length === 0) continue;
      view.close();
      this.#views.delete(text);
      this.#graphs.delete(text);
    }
  }

  close(): void {
    this.keepOnly([]);
  }
}
