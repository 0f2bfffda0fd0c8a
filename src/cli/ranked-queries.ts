/** Builds the per-range queries of an `ORDER BY RANK` from its query plan, as clients do. */

/** The parts of the plan's `hybridSearchQueryInfo` that `explain` needs. */
export interface RankedPlan {
  readonly requiresGlobalStatistics: boolean;
  readonly globalStatisticsQuery: string;
  /** One for each score. */
  readonly componentQueryInfos: readonly { readonly rewrittenQuery: string }[];
}

/** The row that `globalStatisticsQuery` returns from one range. */
export interface TextStatistics {
  readonly documentCount: number;
  /** One entry for each full-text score. */
  readonly fullTextStatistics: readonly {
    readonly totalWordCount: number;
    /** For each search phrase, how many texts contain it. */
    readonly hitCounts: readonly number[];
  }[];
}

const PLACEHOLDER = 'documentdb-formattablehybridsearchquery';

/** Each score's query, with the sums of the ranges' statistics filled in. `ranges` may be empty. */
export function scoreQueries(plan: RankedPlan, ranges: readonly TextStatistics[]): string[] {
  const sum = (of: (range: TextStatistics) => number | undefined) =>
    ranges.reduce((total, range) => total + (of(range) ?? 0), 0);
  const texts = ranges[0]?.fullTextStatistics ?? [];
  return plan.componentQueryInfos.map(({ rewrittenQuery }) => {
    const documentCount = sum((range) => range.documentCount);
    let query = rewrittenQuery.replaceAll(`{${PLACEHOLDER}-totaldocumentcount}`, String(documentCount));
    for (const [place, { hitCounts }] of texts.entries()) {
      const words = sum((range) => range.fullTextStatistics[place]?.totalWordCount);
      const hits = hitCounts.map((_, phrase) =>
        sum((range) => range.fullTextStatistics[place]?.hitCounts[phrase]),
      );
      query = query
        .replaceAll(`{${PLACEHOLDER}-totalwordcount-${place}}`, String(words))
        .replaceAll(`{${PLACEHOLDER}-hitcountsarray-${place}}`, JSON.stringify(hits));
    }
    return query;
  });
}
