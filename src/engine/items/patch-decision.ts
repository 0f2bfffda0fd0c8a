/** Decides a patch: at once, or in steps for a large item or a slow condition. */
import {
  asBuffer,
  finish,
  type JsonObject,
  parseExact,
  parseSteps,
  parseWithLongs,
  type Steps,
  stringifyJson,
  stringifySteps,
  viewWithLongs,
} from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { etagOf, type StoredPut } from '../../partition/index.ts';
import {
  applyPatch,
  ITEM_BYTES_MAX,
  inheritedRid,
  isAtOrAbove,
  type Patch,
  type PathEdit,
  type ReadItem,
  recordPatch,
  timestampWithin,
  type UpdateProgram,
  uniqueKeysOf,
} from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { beginEnvironment, matchesCondition } from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { IndexingChoice, Preconditions } from '../messages.ts';
import {
  checkMatch,
  type Decide,
  type ItemDecision,
  putIntent,
  readFor,
  requireVisible,
} from './item-decision.ts';

/** A patch of an item of this size may take over ten milliseconds. */
const LARGE_PATCHED_BYTES = 256 << 10;
/** The substatus by which a client tells a false condition from a stale ETag. */
const CONDITION_NOT_MET = 1110;

/** What consecutive patches of a large item pass on in a batch, so that it is parsed only once. */
export interface PatchedItem {
  item?: JsonObject;
  /** The text that was last written. It lacks the patches since, which add at most `addedBytes`. */
  read?: ReadItem;
  addedBytes: number;
}

interface Applied {
  readonly edits: readonly PathEdit[];
  readonly program?: UpdateProgram;
}

export class PatchDecision {
  readonly #handle: ContainerHandle;
  readonly #patch: Patch;
  readonly #conditions: Preconditions & IndexingChoice;
  readonly #runtime: Runtime;

  constructor(
    handle: ContainerHandle,
    patch: Patch,
    conditions: Preconditions & IndexingChoice,
    runtime: Runtime,
  ) {
    this.#handle = handle;
    this.#patch = patch;
    this.#conditions = conditions;
    this.#runtime = runtime;
  }

  /** Whether `decide` takes so little time that it need not yield. A condition may take any time. */
  isShort(visible: StoredPut | undefined): boolean {
    return this.#patch.condition === undefined && (visible?.body.length ?? 0) < LARGE_PATCHED_BYTES;
  }

  /** `steps` at once. */
  readonly decide: Decide = (visible) => finish(this.steps(visible));

  /**
   * `isUnseen`: only a further patch with the same `carried` will read the result. The decision may then keep
   * the earlier text, and that patch pays for the index terms of both.
   */
  *steps(
    visible: StoredPut | undefined,
    carried: PatchedItem = { addedBytes: 0 },
    isUnseen = false,
  ): Steps<ItemDecision> {
    const current = requireVisible(visible);
    const [handle, body] = [this.#handle, asBuffer(current.body)];
    checkMatch(current, this.#conditions);
    if (carried.item === undefined && body.length < LARGE_PATCHED_BYTES) {
      const text = body.toString();
      const holds = this.#holds(() => parseWithLongs(text) as JsonObject);
      return this.#decideSmall(current, text, typeof holds === 'boolean' ? holds : yield* holds);
    }
    yield;
    const oldTerms = carried.read?.terms ?? handle.termCounter?.termsOf(body);
    carried.item ??= yield* parseSteps(body, { parse: parseExact });
    const holds = this.#holds(() =>
      viewWithLongs({ ...carried.item, _etag: etagOf(current), _ts: timestampWithin(body) }),
    );
    demandMet(typeof holds === 'boolean' ? holds : yield* holds);
    const applied = this.#apply(carried.item, true);
    // An operation adds no more than its name and value, or the digits of a sum.
    for (const { path, value = null } of this.#patch.operations)
      carried.addedBytes += 32 + Buffer.byteLength(stringifyJson([...path, value]));
    const mayBeRefused =
      body.length + carried.addedBytes > ITEM_BYTES_MAX || editsTtl(applied) || this.#editsUniqueKey(applied);
    if (carried.read === undefined || !isUnseen || mayBeRefused) {
      const text = yield* stringifySteps(carried.item, stringifyJson);
      carried.read = readFor(handle, text);
      carried.addedBytes = 0;
    }
    yield;
    return { oldTerms, ...this.#decision(current, applied, carried.read) };
  }

  /** Whether the item satisfies the SQL filter in the patch's body, such as `FROM c WHERE c.n > 0`. */
  #holds(itemOf: () => JsonObject): boolean | Steps<boolean> {
    const [handle, { condition }] = [this.#handle, this.#patch];
    if (condition === undefined) return true;
    return matchesCondition(condition, itemOf(), beginEnvironment(this.#runtime, handle), handle.computed);
  }

  #decideSmall(current: StoredPut, text: string, holds: boolean): ItemDecision {
    demandMet(holds);
    const item = parseExact(text) as JsonObject;
    const applied = this.#apply(item, false);
    return this.#decision(current, applied, readFor(this.#handle, Buffer.from(stringifyJson(item))));
  }

  #editsUniqueKey({ edits }: Applied): boolean {
    const paths = uniqueKeysOf(this.#handle.record.definition)?.flat() ?? [];
    return edits.some(({ path }) => paths.some((key) => isAtOrAbove(path, key) || isAtOrAbove(key, path)));
  }

  #apply(item: JsonObject, sharesArrays: boolean): Applied {
    const [{ mayReplay }, { operations }] = [this.#handle, this.#patch];
    return mayReplay
      ? recordPatch(item, operations, sharesArrays)
      : applyPatch(item, operations, undefined, sharesArrays);
  }

  #decision(current: StoredPut, applied: Applied, read: ReadItem): ItemDecision {
    const { edits, program } = applied;
    // Concurrent increments may have added up to an invalid `ttl`. Check it only if this patch edits it.
    const ttlCheck = editsTtl(applied) ? 'checked' : 'unchecked';
    const whole = putIntent(this.#handle, read, this.#conditions, inheritedRid(current.body), ttlCheck);
    const guard = this.#patch.condition === undefined ? whole.guard : 'condition';
    return {
      status: 200,
      terms: read.terms,
      patchOperations: this.#patch.operations.length,
      intent: { edits, update: program && { program }, ...whole, guard },
    };
  }
}

function demandMet(holds: boolean): void {
  if (holds) return;
  throw new DatabaseError('PreconditionFailed', 'One of the specified pre-condition is not met.', {
    substatus: CONDITION_NOT_MET,
  });
}

function editsTtl({ edits }: Applied): boolean {
  return edits.some(({ path }) => path[0] === 'ttl');
}
