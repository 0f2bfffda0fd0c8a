/**
 * The index of unique values of one partition. Only containers with unique keys have one.
 *
 * Every live item claims its values, even if it has lost them, because the winner may itself lose later. The
 * merge module decides which claimants are visible (see unique-claims.ts). This index finds the claims that a
 * change affects, without a scan. Like items, claims stay in memory until they are flushed. They are stored
 * under the rounded value, so items whose long integers round to one double share a record, and their bodies
 * tell them apart.
 *
 * A container's unique keys come from its policy, and are fixed; or they are *model keys*, such as MongoDB's
 * unique indexes, which can be added and dropped. An item that has lost a value is *suppressed*: kept, but
 * hidden. To *judge* is to decide that again for the items that a change may affect.
 */

import {
  asBuffer,
  ByteReader,
  ByteWriter,
  FieldExtractor,
  forEachSteps,
  type JsonObject,
  parseWithLongs,
  type Steps,
} from '../../base/index.ts';
import { UniqueViolation } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { type Claim, losingClaims, type StoredPut } from '../../merge/index.ts';
import {
  type ModelUniqueKey,
  roundedUniqueText,
  type UniqueKeys,
  uniqueTexts,
} from '../../resource/index.ts';
import type { Store, StoreBatch } from '../../store/index.ts';
import { epkOf, type ItemKey, idIn } from '../codec/item-key.ts';
import { claimsKey } from '../codec/store-key.ts';
import { parseBody } from '../dirty/dirty-item.ts';
import { ModelKey } from './model-key.ts';

/** A value that only one visible item may have: effective partition key, id of the unique key, and values. */
export type UniqueValue = string;

/** The changed lists of claimants that are not flushed yet, by value. An empty list deletes the record. */
export type ClaimChanges = ReadonlyMap<UniqueValue, readonly ItemKey[]>;

/** The version of an item that would be visible without unique keys. */
type CandidateOf = (key: ItemKey) => StoredPut | undefined;

const NOBODY: readonly ItemKey[] = [];
const CLAIM_WORK = 4_096;
/** Enough for the values of the writes that share an entry. */
const READ_RECORDS_MAX = 256;
/** In place of claimants, this record lists the model keys whose claims are complete, as JSON. */
const MODEL_KEYS_RECORD: UniqueValue = '';

/** The index of a partition that is being opened; undefined if it has no unique keys. */
export function loadUniqueIndex(
  keys: UniqueKeys | undefined,
  store: Pick<Store, 'get'>,
  partition: PartitionNumber,
  candidateOf: CandidateOf,
): UniqueIndex | undefined {
  const index = new UniqueIndex(keys ?? [], store, partition, candidateOf);
  return keys === undefined && index.modelKeys.length === 0 ? undefined : index;
}

export class UniqueIndex {
  readonly #keys: UniqueKeys;
  readonly #store: Pick<Store, 'get'>;
  readonly #partition: PartitionNumber;
  readonly #candidateOf: CandidateOf;
  readonly #changes = new Map<UniqueValue, readonly ItemKey[]>();
  /** Records of the store that were just read. A write asks for the claimants of its values three times. */
  #read = new Map<UniqueValue, readonly ItemKey[]>();
  /** Caches the values of a body. Bodies are immutable, and most are looked up again. */
  #known = new WeakMap<Uint8Array, readonly UniqueValue[]>();
  /** The values whose claimants have changed since the last `judge`. */
  #unjudged = new Set<UniqueValue>();
  /** The values of the items that have changed since then. `judge` reads copies of their bodies. */
  #noted = new Map<ItemKey, readonly UniqueValue[]>();
  #modelKeys: readonly ModelKey[];
  /**
   * By id, the model keys that are only proposed or prepared, with their values that have had several
   * claimants. Such a key refuses this region's writes, but hides no item and does not outlive the process.
   */
  #proposed: ReadonlyMap<string, Set<UniqueValue>> = new Map();
  /** Keys whose claims are being built, and their values that have had several claimants. */
  #building: { readonly keys: readonly ModelKey[]; readonly contested: Set<UniqueValue> } | undefined;

  constructor(
    keys: UniqueKeys,
    store: Pick<Store, 'get'>,
    partition: PartitionNumber,
    candidateOf: CandidateOf,
  ) {
    this.#keys = keys;
    this.#candidateOf = candidateOf;
    this.#store = store;
    this.#partition = partition;
    this.#modelKeys = this.claimants(MODEL_KEYS_RECORD).map(
      (text) => new ModelKey(JSON.parse(text) as ModelUniqueKey),
    );
  }

  /**
   * Whether suppressed items are kept. Model keys change outside the log, so a region may apply one to a
   * state that it was never meant for: hiding an item can then be undone, deleting it cannot.
   */
  get keepsSuppressed(): boolean {
    return this.#keys.length === 0;
  }

  /** The model keys in force. */
  get modelKeys(): readonly ModelKey[] {
    return this.#modelKeys;
  }

  get proposed(): ReadonlyMap<string, ReadonlySet<UniqueValue>> {
    return this.#proposed;
  }

  /** Puts these keys in force, some of them only as proposals. Their claims must be complete. */
  setModelKeys(keys: readonly ModelKey[], proposedIds: readonly string[] = []): void {
    this.#modelKeys = keys;
    this.#proposed = new Map(proposedIds.map((id) => [id, this.#proposed.get(id) ?? new Set()]));
    for (const value of this.#building?.contested ?? []) this.#proposed.get(keyIdOf(value))?.add(value);
    this.#known = new WeakMap();
    this.#noted = new Map();
    this.#changes.set(
      MODEL_KEYS_RECORD,
      keys.flatMap(({ id, definition }) => (this.#proposed.has(id) ? [] : JSON.stringify(definition))),
    );
  }

  /** Keeps the claims of keys that are not yet in force. Returns the live set of their contested values. */
  beginBuild(keys: readonly ModelKey[]): ReadonlySet<UniqueValue> {
    this.#building = { keys, contested: new Set() };
    return this.#building.contested;
  }

  endBuild(): void {
    this.#building = undefined;
  }

  /** Updates an item's claims under the keys that are being built. Idempotent. */
  build(key: ItemKey, before: StoredPut | undefined, after: StoredPut | undefined): void {
    if (this.#building === undefined) return;
    const { keys, contested } = this.#building;
    const now = after === undefined ? NOBODY : valuesUnder([], keys, key, after.body);
    if (before !== undefined)
      for (const value of valuesUnder([], keys, key, before.body)) this.#release(value, key);
    for (const value of now) if (this.#claim(value, key) > 1) contested.add(value);
  }

  /** Deletes the claims on those of the values that belong to no model key in force. */
  dropObsolete(values: Iterable<UniqueValue>): void {
    const live = new Set(this.#modelKeys.map(({ id }) => id));
    for (const value of values)
      if (value !== MODEL_KEYS_RECORD && !live.has(keyIdOf(value))) this.#changes.set(value, []);
  }

  /** See `UniqueViolation.keyName`. */
  keyNameOf(value: UniqueValue): string {
    return this.#modelKeyOf(value)?.definition.name ?? keyIdOf(value);
  }

  /** The paths from which the key of this value reads. */
  pathsOf(value: UniqueValue): Pick<ModelKey, 'paths' | 'conditionPaths'> {
    return this.#modelKeyOf(value) ?? { paths: this.#keys[Number(keyIdOf(value))] ?? [], conditionPaths: [] };
  }

  /** The paths from which any key reads. */
  allPaths(): ModelKey['paths'] {
    return [...this.#keys.flat(), ...this.#modelKeys.flatMap((key) => [...key.paths, ...key.conditionPaths])];
  }

  #modelKeyOf(value: UniqueValue): ModelKey | undefined {
    const id = keyIdOf(value);
    return [...this.#modelKeys, ...(this.#building?.keys ?? [])].find((key) => key.id === id);
  }

  /** The error for a write whose `value` belongs to the item `holder`. `isTaken` selects all such values. */
  violation(
    value: UniqueValue,
    holder: ItemKey,
    body: Uint8Array | undefined,
    isTaken: (value: UniqueValue) => boolean,
  ): UniqueViolation {
    const isDuplicate = (text: string) => isTaken(`${epkOf(holder)}/${text}`);
    const values = body && this.#modelKeyOf(value)?.duplicateIn(parseBody(body), isDuplicate);
    return new UniqueViolation(this.keyNameOf(value), idIn(holder), values);
  }

  /** Whether the item already has this value of a prepared key, and so may keep it beside its duplicates. */
  tolerates(value: UniqueValue, key: ItemKey): boolean {
    return this.#modelKeyOf(value)?.definition.isPrepared === true && this.claimants(value).includes(key);
  }

  /** The unique values of an item. */
  valuesOf(key: ItemKey, body: Uint8Array): readonly UniqueValue[] {
    let values = this.#known.get(body);
    if (values === undefined) {
      values = valuesUnder(this.#keys, this.#modelKeys, key, body);
      this.#known.set(body, values);
    }
    return values;
  }

  /** All items that claim a value, suppressed ones included. */
  claimants(value: UniqueValue): readonly ItemKey[] {
    const filed = this.#filedAs(value);
    if (filed === value) return this.#filedUnder(value);
    return this.#filedUnder(filed).filter((key) => {
      const put = this.#candidateOf(key);
      return put !== undefined && this.valuesOf(key, put.body).includes(value);
    });
  }

  /** The key of a value's record. Model keys are not rounded, and a container has only one kind of key. */
  #filedAs(value: UniqueValue): UniqueValue {
    return this.#keys.length === 0 ? value : roundedUniqueText(value);
  }

  #filedUnder(value: UniqueValue): readonly ItemKey[] {
    const known = this.#changes.get(value) ?? this.#read.get(value);
    if (known !== undefined) return known;
    const stored = this.#store.get(claimsKey(this.#partition, value));
    const keys = stored === undefined ? NOBODY : decodeClaimants(stored);
    if (this.#read.size === READ_RECORDS_MAX) this.#read = new Map();
    this.#read.set(value, keys);
    return keys;
  }

  /**
   * Updates the claims for a change of an item. Both versions ignore suppression, and are undefined if
   * absent.
   */
  note(key: ItemKey, before: StoredPut | undefined, after: StoredPut | undefined): void {
    this.build(key, before, after);
    const old = new Set(before && this.valuesOf(key, before.body));
    const values = after === undefined ? NOBODY : this.valuesOf(key, after.body);
    const now = new Set(values);
    this.#noted.set(key, values);
    for (const value of old) {
      this.#unjudged.add(value);
      if (!now.has(value)) this.#release(value, key);
    }
    for (const value of now) {
      this.#unjudged.add(value);
      if (!old.has(value) && this.#claim(value, key) > 1) this.#proposed.get(keyIdOf(value))?.add(value);
    }
  }

  /** Returns how many items claim the value now. */
  #claim(value: UniqueValue, key: ItemKey): number {
    const filed = this.#filedAs(value);
    const keys = [...this.#filedUnder(filed).filter((other) => other !== key), key].sort();
    this.#changes.set(filed, keys);
    return keys.length;
  }

  #release(value: UniqueValue, key: ItemKey): void {
    const filed = this.#filedAs(value);
    this.#changes.set(
      filed,
      this.#filedUnder(filed).filter((other) => other !== key),
    );
  }

  /**
   * Lists every item that the changes since the last call may affect, and those of them that must be
   * suppressed. `suspects` are further items to judge, after a change of keys.
   */
  *judge(suspects = NOBODY): Steps<{ judged: Iterable<ItemKey>; losing: ReadonlySet<ItemKey> }> {
    const claims = new Map<ItemKey, Claim>();
    const include = (key: ItemKey) => {
      const put = claims.has(key) ? undefined : this.#candidateOf(key);
      if (put === undefined) return;
      const all = this.#noted.get(key) ?? this.valuesOf(key, put.body);
      const values = this.#proposed.size === 0 ? all : all.filter((one) => !this.#proposed.has(keyIdOf(one)));
      claims.set(key, { key, put, values });
      for (const other of values) this.#unjudged.add(other);
    };
    suspects.forEach(include);
    // A claim without a rival wins and affects no other, and nearly all claims of a large commit are such.
    const rivals = new Set<ItemKey>();
    // The set grows during the loop: an item that shares a value with a claimant may depend on it.
    yield* forEachSteps(this.#unjudged, CLAIM_WORK, (value) => {
      const claimants = this.claimants(value);
      // A change shows its item, so only a rival can give a reason to judge that item.
      if (claimants.length === 1 && this.#noted.has(claimants[0] as ItemKey)) return;
      claimants.forEach(include);
      if (claimants.length > 1) for (const key of claimants) rivals.add(key);
    });
    this.#unjudged = new Set();
    this.#noted = new Map();
    return {
      judged: claims.keys(),
      losing: losingClaims([...rivals].flatMap((key) => claims.get(key) ?? [])),
    };
  }

  /** The changes that are not flushed yet. */
  takeChanges(): ClaimChanges {
    return new Map(this.#changes);
  }

  /** Reports that the store holds these changes. */
  flushed(changes: ClaimChanges): void {
    this.#read = new Map();
    for (const [value, keys] of changes) if (this.#changes.get(value) === keys) this.#changes.delete(value);
  }
}

function valuesUnder(
  policy: UniqueKeys,
  model: readonly ModelKey[],
  key: ItemKey,
  body: Uint8Array,
): readonly UniqueValue[] {
  if (policy.length + model.length === 0) return NOBODY;
  const exactItem = () => parseWithLongs(asBuffer(body).toString()) as JsonObject;
  const epk = epkOf(key);
  const values: UniqueValue[] = [];
  if (policy.length > 0)
    for (const text of uniqueTexts(policy, keyFieldsOf(policy, body), exactItem))
      values.push(`${epk}/${text}`);
  for (const each of model) for (const text of each.textsOf(body)) values.push(`${epk}/${text}`);
  return values;
}

function keyIdOf(value: UniqueValue): string {
  return value.slice(value.indexOf('/') + 1, value.indexOf(':'));
}

/** Appends the store writes for the changed claims. */
export function writeClaims(partition: PartitionNumber, changes: ClaimChanges, batch: StoreBatch): void {
  for (const [value, keys] of changes) {
    batch.set(claimsKey(partition, value), keys.length === 0 ? undefined : encodeClaimants(keys));
  }
}

function encodeClaimants(keys: readonly ItemKey[]): Buffer {
  const writer = new ByteWriter(64).uint(keys.length);
  for (const key of keys) writer.string(key);
  return writer.finish();
}

function decodeClaimants(bytes: Buffer): ItemKey[] {
  const reader = new ByteReader(bytes);
  const keys: ItemKey[] = [];
  for (let left = reader.uint(); left > 0; left--) keys.push(reader.string());
  return keys;
}

const extractors = new WeakMap<UniqueKeys, FieldExtractor>();

/** The top-level members that the keys name. */
function keyFieldsOf(policy: UniqueKeys, body: Uint8Array): JsonObject {
  const extractor =
    extractors.get(policy) ?? new FieldExtractor(policy.flat().map((path) => path.slice(0, 1)));
  extractors.set(policy, extractor);
  return extractor.read(asBuffer(body));
}
