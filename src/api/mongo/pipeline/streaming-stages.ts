import { type Doc, doc, fail, isDoc, isNullish, type Value, valueAtPath, withPath } from '../bson/index.ts';
import {
  type Cell,
  type Context,
  compileExpression,
  needArray,
  needDoc,
  needInteger,
  optionsOf,
} from '../expression/index.ts';
import { RESHAPES, type Reshape } from '../projection/index.ts';
import { blocking, expanding, inBatches, matching, type StageBuilder, type StageBuilders } from './stage.ts';
import { numbered, unwindingOf } from './unwinding.ts';

const VERDICTS = doc({ KEEP: 'keep', PRUNE: 'prune', DESCEND: 'descend' });

const unwind: StageBuilder = (spec, context) => {
  const unwinding = unwindingOf(spec);
  const { parts, isPreserving } = unwinding;
  return expanding(context, function* (root) {
    const value = valueAtPath(root, parts);
    if (Array.isArray(value)) {
      for (const [index, element] of value.entries())
        yield numbered(unwinding, withPath(root, parts, element), index);
      if (isPreserving && value.length === 0) yield numbered(unwinding, withPath(root, parts, undefined));
    } else if (isPreserving || !isNullish(value)) yield numbered(unwinding, root);
  });
};

const redact: StageBuilder = (spec, context) => {
  const variables = new Map([...(context.variables ?? []), ...VERDICTS]);
  const current: Cell = { value: undefined };
  const verdictOf = compileExpression(spec, { ...context, variables }, current);
  const visit = (value: Value, root: Doc): Value[] => {
    if (Array.isArray(value)) return [value.flatMap((element) => visit(element, root))];
    if (!isDoc(value)) return [value];
    current.value = value;
    const verdict = verdictOf(root);
    if (verdict === 'keep') return [value];
    if (verdict === 'prune') return [];
    if (verdict !== 'descend') fail(17053, "$redact's expression must return $$KEEP, $$DESCEND or $$PRUNE");
    return [
      new Map([...value].flatMap(([name, field]) => visit(field, root).map((kept) => [name, kept] as const))),
    ];
  };
  return expanding(context, (root) => visit(root, root) as Doc[]);
};

const reshaping =
  (compile: (spec: Value, context: Context) => Reshape): StageBuilder =>
  (spec, context) => {
    const reshape = compile(spec, context);
    return expanding(context, (root) => [reshape(root)]);
  };

export const STREAMING_STAGES: StageBuilders = {
  ...Object.fromEntries(Object.entries(RESHAPES).map(([name, compile]) => [name, reshaping(compile)])),
  $match: matching,
  $unwind: unwind,
  $redact: redact,
  $limit: (spec) => {
    const limit =
      needInteger(spec, '$limit', 5107201, 0, Infinity) || fail(15958, 'the limit must be positive');
    return async function* (input) {
      let left = limit;
      for await (const batch of input) {
        yield batch.slice(0, left);
        left -= batch.length;
        if (left <= 0) return;
      }
    };
  },
  $skip: (spec) => {
    const skip = needInteger(spec, '$skip', 5107200, 0, Infinity);
    return async function* (input) {
      let left = skip;
      for await (const batch of input) {
        if (left < batch.length) yield batch.slice(left);
        left = Math.max(0, left - batch.length);
      }
    };
  },
  // Queries are planned each time, so there is no cached plan to report.
  $planCacheStats: (spec, context, { name }) => {
    optionsOf(spec, name, '');
    return () => inBatches([], context);
  },
  $documents: (spec, context, { name }) => {
    const expression = compileExpression(spec, context);
    return blocking(context, async () =>
      needArray(await context.evaluator.run(expression, doc()), name, 5858203).map((element) =>
        needDoc(element, name, 40228),
      ),
    );
  },
};
