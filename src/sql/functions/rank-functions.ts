/**
 * The functions of ORDER BY RANK, besides VectorDistance. They have no value of their own: clients compute
 * the order across all partitions (`hybrid-plan.ts`), so no expression may call them.
 */
export const RANK_FUNCTIONS = [
  {
    name: 'FULLTEXTSCORE',
    /** As in `BuiltInFunction`. */
    signature: 'FULLTEXTSCORE(path, phrase, ...)',
    /** Describes which rows come first, for the reference page. */
    about: 'the best match by BM25; items without a string there come last. A phrase may be a list',
  },
  {
    name: 'RRF',
    signature: 'RRF(score, score, ...[, weights])',
    about: 'the best fused rank of `FULLTEXTSCORE` and `VECTORDISTANCE`; `weights` has a number for each',
  },
] as const;
