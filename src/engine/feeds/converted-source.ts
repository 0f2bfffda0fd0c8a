/**
 * A query reads one partition's indexes and items through a *query source*. Some APIs must show an item in
 * another form than the stored one: Cassandra hides expired cells, for example. This wrapper converts the
 * items as the query loads them.
 */
import type { QuerySource, SourceItem } from '../../scan/index.ts';

/** The source with each loaded item converted, or left out. Its index entries stay as they are. */
export function convertedSource(
  source: QuerySource,
  convert: (item: SourceItem) => SourceItem | undefined,
  indexer = source.indexer,
): QuerySource {
  return {
    indexer,
    state: source.state,
    meanItemBytes: source.meanItemBytes,
    scanIndex: (scan) => source.scanIndex(scan),
    scanIndexNumbers: (scan) => source.scanIndexNumbers(scan),
    scanValues: (scan) => source.scanValues(scan),
    scanNumbers: (scan) => source.scanNumbers(scan),
    count: (scope) => source.count(scope),
    estimate: (scope) => source.estimate(scope),
    load: async (numbers) => (await source.load(numbers)).map((item) => item && convert(item)),
    close: () => source.close(),
  };
}
