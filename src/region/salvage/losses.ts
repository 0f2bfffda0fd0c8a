/** Describes what a salvaged partition lacks, and writes what is still readable of it to `salvaged/`. */
import { BlobWriter, createFileBlobStore } from '../../log/index.ts';
import { idIn } from '../../partition/index.ts';
import { PIECE_BYTES } from '../storage/copy-blob.ts';
import type { PartitionPlan } from './log-rebuild.ts';
import type { NamedContainer } from './lost-containers.ts';
import type { ShardRemains } from './shard-remains.ts';
import { findStrayItems } from './stray-items.ts';

/** Something that the salvaged directory lacks, or may lack. */
export interface Loss {
  /** Undefined for the account. */
  readonly region?: string;
  /** `DATABASE/CONTAINER`; undefined if the loss is not known to lie in one container. */
  readonly container?: string | undefined;
  readonly finding: string;
  /** The file with the intact items that the container lacks, if there are any. */
  readonly file?: string | undefined;
  readonly itemCount?: number | undefined;
  /** The items are from an older state, so some may have been changed or deleted since. */
  readonly isOutdated?: true | undefined;
  /** The file with the ids of the items that were deleted after the kept writes, if there are any. */
  readonly deletedFile?: string | undefined;
  readonly deletedCount?: number | undefined;
  /** The file with the definition of a container that the account has lost. */
  readonly definitionFile?: string | undefined;
}

export interface LossPlace {
  readonly remains: ShardRemains;
  readonly data: string;
  readonly container: NamedContainer | undefined;
  /** Whether the account has lost the partition. */
  readonly isUnknown: boolean;
}

const NEWLINE = Buffer.from('\n');

export async function saveLoss(plan: PartitionPlan, place: LossPlace): Promise<Loss> {
  const { remains, container, isUnknown } = place;
  const stem = `partition-${plan.lineage.number}-${remains.folder.runtime.uuid().slice(0, 8)}`;
  const [items, deleted, definition] = ['jsonl', 'deleted.jsonl', 'definition.json'].map(
    (ending) => new LineFile(place, `${stem}.${ending}`),
  ) as [LineFile, LineFile, LineFile];
  const strays = await findStrayItems(remains, plan, (body) => items.add(body));
  for (const key of strays.deleted) await deleted.add(Buffer.from(JSON.stringify({ id: idIn(key) })));
  if (isUnknown && container) await definition.add(Buffer.from(JSON.stringify(container.definition)));
  return {
    container: container?.name,
    finding: findingOf(plan, isUnknown),
    file: await items.finish(),
    itemCount: items.count || undefined,
    isOutdated: strays.isOutdated || undefined,
    deletedFile: await deleted.finish(),
    deletedCount: deleted.count || undefined,
    definitionFile: await definition.finish(),
  };
}

function findingOf({ lineage: { number }, end, known, isUntold }: PartitionPlan, isUnknown: boolean): string {
  if (isUnknown) return `partition ${number} belongs to a container or range that the account has lost`;
  if (isUntold) return `partition ${number} is empty, and no file shows how many writes it had`;
  return `partition ${number} keeps the first ${end} of its ${known} writes`;
}

/** A file of JSON Lines, which exists once it has a line. */
class LineFile {
  count = 0;
  readonly #path: string;
  readonly #writer: BlobWriter;
  readonly #pieces: Uint8Array[] = [];
  #bytes = 0;

  constructor({ remains, data }: LossPlace, name: string) {
    this.#path = `${data}/salvaged/${name}`;
    this.#writer = new BlobWriter(createFileBlobStore(remains.folder.disk, `${data}/salvaged`), name);
  }

  async add(text: Uint8Array): Promise<void> {
    // In JSON text, a line break can only be white space.
    const line = Buffer.from(text).map((byte) => (byte === 0x0a || byte === 0x0d ? 0x20 : byte));
    this.#pieces.push(line, NEWLINE);
    this.count += 1;
    this.#bytes += text.length;
    if (this.#bytes >= PIECE_BYTES) await this.#drain();
  }

  /** The file's path; undefined if it has no line. */
  async finish(): Promise<string | undefined> {
    if (this.count === 0) return undefined;
    await this.#drain();
    await this.#writer.sync();
    return this.#path;
  }

  #drain(): Promise<void> {
    this.#bytes = 0;
    return this.#writer.append(Buffer.concat(this.#pieces.splice(0)));
  }
}
