/**
 * What stands behind ORDER BY RANK, beside VectorDistance. They have no value of their own: clients work out
 * the order from all partitions (`hybrid-plan.ts`), so no expression may call them.
 */
export const RANK_FUNCTIONS = [
  {
    name: 'FULLTEXTSCORE',
    /** As in `BuiltInFunction`. */
    signature: 'FULLTEXTSCORE(path, phrase, ...)',
    /** Whom it puts first, for the reference page. */
    about: 'the best match by BM25; items without a string there come last. A phrase may be a list',
  },
  {
    name: 'RRF',
    signature: 'RRF(score, score, ...[, weights])',
    about: 'the best fused rank of `FULLTEXTSCORE` and `VECTORDISTANCE`; `weights` has a number for each',
  },
] as const;
