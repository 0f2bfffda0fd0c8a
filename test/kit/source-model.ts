import { compareBytes } from '../../src/base/index.ts';
import { type Indexer, termBytes, typeRange, ValueBlockBuilder } from '../../src/index/index.ts';
import type { QuerySource, SourceItem } from '../../src/scan/index.ts';

function cursorOver(values) {
  return { next: async (count) => values.splice(0, count), close: async () => {} };
}

/** A source that computes each answer from a list of items. It plans by the estimates of `real`. */
export function modelSource(items: SourceItem[], indexer: Indexer, real: QuerySource): QuerySource {
  const sorted = items.toSorted((a, b) => a.number - b.number);
  const terms = sorted.map(({ text }) => indexer.termsOf(text).texts());
  const compare = (a, b) => compareBytes(a.value, b.value) || a.number - b.number;
  const postingsOf = ({ pathId, range, reverse, after, withMissing }) => {
    const path = pathId.toString('latin1');
    const all = sorted.flatMap(({ number }, place) => {
      const own = terms[place].filter((term) => term.startsWith(path));
      const values = own.map((term) => Buffer.from(term.slice(path.length), 'latin1'));
      if (withMissing && values.length === 0) values.push(typeRange('undefined').from);
      return values.map((value) => ({ value, number }));
    });
    const sign = reverse ? -1 : 1;
    return all
      .filter(({ value }) => compareBytes(value, range.from) >= 0 && compareBytes(value, range.to) < 0)
      .filter((posting) => after === undefined || sign * compare(posting, after) > 0)
      .sort((a, b) => sign * compare(a, b));
  };
  return {
    indexer: real.indexer,
    meanItemBytes: real.meanItemBytes,
    state: 'model',
    estimate: (scope) => real.estimate(scope),
    scanIndex: (scan) => cursorOver(postingsOf(scan)),
    scanIndexNumbers: (scan) => cursorOver(postingsOf(scan).map(({ number }) => number)),
    scanValues(scan) {
      const builder = new ValueBlockBuilder();
      for (const { value, number } of postingsOf(scan))
        builder.add(termBytes(Buffer.concat([scan.pathId, value]).toString('latin1')), [number]);
      return { next: async () => builder.finish(), close: async () => {} };
    },
    scanNumbers: ({ epkRange: { min, max } = { min: '', max: 'FF' }, after = -1 }) =>
      cursorOver(
        sorted.flatMap(({ number, epk }) => (number > after && epk >= min && epk < max ? number : [])),
      ),
    count: async (scope) => (scope === undefined ? sorted : postingsOf(scope)).length,
    load: async (numbers) => numbers.map((number) => sorted.find((item) => item.number === number)),
    close: async () => {},
  };
}
