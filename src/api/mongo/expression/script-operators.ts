/** The operators that run JavaScript: `$function`, `$where` and `$accumulator`. */
import {
  Code,
  type Doc,
  doc,
  fail,
  heapSize,
  isDoc,
  type MaybeValue,
  ScopedCode,
  typeName,
  unsupported,
  type Value,
} from '../bson/index.ts';
import type { ScriptCalls } from '../javascript/script-calls.ts';
import type { Accumulation, Accumulator } from './accumulators.ts';
import { awaited } from './evaluator.ts';
import { type Context, type Expression, needArray, needDoc, type Operators } from './operator.ts';

/** What the event loop spends on a message to the sandbox and its answer, as a number of bytes handled. */
const CALL_BYTES = 64 << 10;
/** An accumulator sends its inputs once they take this much, and as much as the state that goes with them. */
const PENDING_BYTES_MIN = 64 << 10;
const REQUIRED = { init: 4544707, accumulate: 4544708, merge: 4544709, accumulateArgs: 4544710 };
const OPTIONAL = ['initArgs', 'finalize', 'lang'];

function scriptsOf({ scripts, isValidator }: Context, name: string): ScriptCalls {
  if (isValidator) fail(4660800, `${name} cannot be used inside a validator.`);
  if (scripts === undefined) throw unsupported(`${name} in this place`);
  return scripts(name);
}

/** The text of a function, which must be a constant. */
function sourceOf(spec: Value, name: string, codes: readonly [computed: number, mistyped: number]): string {
  const literal = isDoc(spec) ? spec.get('$literal') : undefined;
  if (literal === undefined && (isDoc(spec) || (typeof spec === 'string' && spec.startsWith('$'))))
    fail(codes[0], `${name} must be a constant expression`);
  const value = literal ?? spec;
  if (value instanceof Code) return value.text;
  return typeof value === 'string' ? value : fail(codes[1], `${name} must be a string or code`);
}

export const SCRIPT_OPERATORS: Operators = {
  $function(spec, scope, name) {
    const scripts = scriptsOf(scope.context, name);
    const options = needDoc(spec, name, 31260);
    const required = (field: string, code: number): Value =>
      options.has(field)
        ? (options.get(field) as Value)
        : fail(code, `The ${field} field must be specified.`);
    const source = sourceOf(required('body', 31261), 'The body function', [31432, 31262]);
    const valuesOf = scope.compile(required('args', 31263));
    if (required('lang', 31418) !== 'js')
      fail(31419, "Currently the only supported language specifier is 'js'.");
    return (root) => {
      const values = needArray(valuesOf(root), 'The args field', 31266);
      scope.spend(CALL_BYTES);
      const result = scope.evaluation.awaited(() => scripts.call(source, values));
      scope.charge(result);
      return result;
    };
  },
};

export function compileWhere(spec: Value, context: Context): (root: Doc) => boolean {
  if (spec instanceof ScopedCode) fail(4649201, '$where no longer supports deprecated BSON type CodeWScope');
  const source = spec instanceof Code ? spec.text : spec;
  if (typeof source !== 'string') return fail('BadValue', '$where got bad type');
  if (source === '') fail('BadValue', 'code for $where cannot be empty');
  const scripts = scriptsOf(context, '$where');
  return (root) => awaited(() => scripts.test(source, root)) === true;
}

function accumulatorOptions(spec: Value): Doc {
  if (!isDoc(spec)) fail(4544703, `$accumulator expects an object as an argument; found: ${typeName(spec)}`);
  for (const field of spec.keys())
    if (!Object.hasOwn(REQUIRED, field) && !OPTIONAL.includes(field))
      fail(4544706, `$accumulator got an unexpected field: ${field}`);
  for (const [field, code] of Object.entries(REQUIRED))
    if (!spec.has(field)) fail(code, `$accumulator missing required argument '${field}'`);
  const lang = spec.has('lang') ? spec.get('lang') : 'js';
  if (typeof lang !== 'string') fail(4544704, `$accumulator lang must be a string; found: ${typeName(lang)}`);
  if (lang !== 'js') fail(4544705, "$accumulator only supports lang: 'js'");
  return spec;
}

/** A group sees all its documents in one process and in their order, so `merge` is never called. */
export function compileAccumulator(
  spec: Value,
  context: Context,
  compile: (spec: MaybeValue) => Expression,
): { readonly input: Expression; start(setting: Accumulation, id: Value): Accumulator } {
  const scripts = scriptsOf(context, '$accumulator');
  const options = accumulatorOptions(spec);
  const sourceIn = (field: string): string =>
    sourceOf(options.get(field) as Value, `$accumulator '${field}'`, [4544701, 4544702]);
  const [init, accumulate] = [sourceIn('init'), sourceIn('accumulate'), sourceIn('merge')];
  const finalize = options.has('finalize') ? sourceIn('finalize') : undefined;
  const initArgs = compile(options.has('initArgs') ? options.get('initArgs') : []);
  const initial = async (id: Value): Promise<Value> => {
    const values = await context.evaluator?.run(initArgs, isDoc(id) ? id : doc());
    return scripts.call(init, needArray(values, '$accumulator initArgs', 4544711));
  };
  const start = ({ hold }: Accumulation, id: Value): Accumulator => {
    let state: MaybeValue;
    const pending: Value[][] = [];
    let roomBytes = PENDING_BYTES_MIN;
    const settle = async (isLast: boolean): Promise<void> => {
      const [before, rows] = [state, pending.splice(0)];
      state = before === undefined ? await initial(id) : before;
      if (rows.length > 0) state = await scripts.fold(accumulate, state, rows);
      if (isLast && finalize !== undefined) state = await scripts.call(finalize, [state]);
      hold(state, before);
      hold([], rows);
      roomBytes = Math.max(PENDING_BYTES_MIN, heapSize(state));
    };
    return {
      add(value) {
        pending.push(needArray(value, '$accumulator accumulateArgs', 4544712));
        hold(value);
        roomBytes -= heapSize(value);
      },
      settle: (isLast) => (isLast || roomBytes <= 0 ? settle(isLast) : undefined),
      result: () => state ?? null,
    };
  };
  return { input: compile(options.get('accumulateArgs')), start };
}
