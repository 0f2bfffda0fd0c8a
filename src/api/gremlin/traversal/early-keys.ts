/**
 * An element gets its id and partition key when it is created. An upsert often sets them after its branches,
 * as in `coalesce(unfold(), addV()).property('pk', 'x')`, so the compiler copies them into the branches.
 */
import { type Argument, type Call, Traversal } from '../language/syntax.ts';
import { isScalar, plainValue, Token } from '../language/values.ts';

const BRANCHING = /^(coalesce|choose|union|optional)$/;

/** The key of a `property()` call. */
function assignedName({ name, args }: Call): Argument | undefined {
  if (name !== 'property') return undefined;
  const key = args.find((arg) => !(arg instanceof Token && arg.type === 'Cardinality'));
  return key instanceof Token ? key.name : key;
}

/** Adds `assignment` to each `addV()` whose vertex is a result of `calls` and lacks that property. */
function assignAtCreation(
  calls: readonly Call[],
  assignment: Call,
  mayCopy: () => boolean,
  isBranch: boolean,
): readonly Call[] {
  const at = calls.findLastIndex(({ name }) => name !== 'property' && name !== 'as');
  const last = calls[at];
  if (last === undefined || calls.slice(at).some((call) => assignedName(call) === assignedName(assignment)))
    return calls;
  if (last.name === 'addV' && isBranch) return mayCopy() ? calls.toSpliced(at + 1, 0, assignment) : calls;
  if (!BRANCHING.test(last.name)) return calls;
  const args = last.args.map((arg, index) =>
    arg instanceof Traversal && (index > 0 || last.name !== 'choose')
      ? new Traversal(assignAtCreation(arg.calls, assignment, mayCopy, true))
      : arg,
  );
  return calls.with(at, { ...last, args });
}

/** `mayCopy` is asked for each `addV()` that needs a copy. */
export function withEarlyKeys(
  calls: readonly Call[],
  keyNames: readonly string[],
  mayCopy: () => boolean,
): Call[] {
  let rewritten: Call[] = [];
  for (const call of calls) {
    const name = assignedName(call);
    const isKey = name === 'id' || (name !== 'label' && keyNames.some((key) => key === name));
    if (isKey && isScalar(plainValue(call.args.at(-1))))
      rewritten = [...assignAtCreation(rewritten, call, mayCopy, false)];
    rewritten.push(call);
  }
  return rewritten;
}
