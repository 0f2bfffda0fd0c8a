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
    about: 'whose text has the phrases most; items without a text there are left out. A phrase may be a list',
  },
  {
    name: 'RRF',
    signature: 'RRF(score, score, ...[, weights])',
    about:
      'who rank high by the scores, `FULLTEXTSCORE` and `VECTORDISTANCE`; `weights` has a number for each',
  },
] as const;
