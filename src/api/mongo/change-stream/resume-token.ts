import type { Positions } from '../../../account/index.ts';
import type { EpkRange } from '../../../resource/index.ts';
import { type Doc, decodeDocument, doc, encodeDocument, MongoError, toNumber } from '../bson/index.ts';
import { Fields } from '../fields.ts';

/** Where a change stream is. It is valid in every region. */
export interface StreamPosition {
  /** Change feed etags by container rid. A collection without one is read from its creation. */
  readonly etags: Map<string, string>;
  /** By rid: the writes before its etag; see `seenText`. They outlast the container. */
  readonly seen: Map<string, string>;
  /** By rid: the time of the last change of the definition that was delivered; 0 after only the creation. */
  readonly defined: Map<string, number>;
  /** Skips earlier changes of collections without an etag. */
  sinceMs?: number | undefined;
  /** The stream has reported the drops and renames up to this time, or began later. Older tokens lack it. */
  droppedMs?: number | undefined;
  /** Confines the stream to one physical partition. */
  readonly range?: EpkRange | undefined;
  /**
   * By rid: a digest of the events after its etag that were delivered. They are skipped only if the next read
   * starts with events of the same digest: another region may order them differently, and then repeats them.
   */
  readonly delivered: Map<string, string>;
}

/** One text for equal positions, in whichever order their ranges and origins come. */
export function seenText(positions: Positions): string {
  const ranges = Object.entries(positions).map(([id, entries]) => {
    const counts = entries.filter(([, n]) => n > 0).map(([origin, n]) => `${origin}.${n}`);
    return `${id}:${counts.sort()}`;
  });
  return ranges.sort().join(' ');
}

export const emptyPosition = (): StreamPosition => ({
  etags: new Map(),
  seen: new Map(),
  defined: new Map(),
  delivered: new Map(),
});

export function encodeToken(position: StreamPosition): Doc {
  const { etags, seen, defined, sinceMs, droppedMs, range, delivered } = position;
  // Older releases read one digest, under these two names.
  const [[rid, digest] = [], ...digests] = delivered;
  const more = {
    digests: digests.length > 0 ? new Map(digests) : undefined,
    defined: defined.size > 0 ? defined : undefined,
    droppedMs,
    seen: seen.size > 0 ? seen : undefined,
  };
  return doc({
    _data: encodeDocument(doc({ etags, sinceMs, ...range, rid, digest, ...more })).toString('base64url'),
  });
}

export function decodeToken(token: Fields): StreamPosition {
  try {
    const fields = new Fields('token', decodeDocument(Buffer.from(token.string('_data') ?? '', 'base64url')));
    const etags = fields.document('etags') ?? fields.missing('etags');
    const [min = '', max, rid, digest = ''] = ['min', 'max', 'rid', 'digest'].map((field) =>
      fields.string(field),
    );
    const digests = new Map([...(fields.document('digests') ?? [])].map(([key, one]) => [key, String(one)]));
    return {
      etags: new Map([...etags].map(([container, etag]) => [container, String(etag)])),
      seen: new Map([...(fields.document('seen') ?? [])].map(([key, text]) => [key, String(text)])),
      sinceMs: fields.count('sinceMs'),
      droppedMs: fields.count('droppedMs'),
      range: max === undefined ? undefined : { min, max },
      defined: new Map([...(fields.document('defined') ?? [])].map(([key, ms]) => [key, toNumber(ms)])),
      delivered: rid === undefined ? digests : digests.set(rid, digest),
    };
  } catch (error) {
    throw error instanceof MongoError
      ? new MongoError('InvalidResumeToken', 'The resume token is not valid')
      : error;
  }
}
