import type { EpkRange } from '../../../resource/index.ts';
import { type Doc, decodeDocument, doc, encodeDocument, MongoError } from '../bson/index.ts';
import { Fields } from '../fields.ts';

/** Where a change stream is. It is valid in every region. */
export interface StreamPosition {
  /** Change feed etags by container rid. A collection without one is read from its creation. */
  readonly etags: Map<string, string>;
  /** Skips earlier writes to collections without an etag. */
  readonly sinceMs?: number | undefined;
  /** Confines the stream to one physical partition. */
  readonly range?: EpkRange | undefined;
  /**
   * The events after the etag of `rid` that were delivered. They are skipped only if the next read starts
   * with events of the same digest: another region may order them differently, and then repeats them.
   */
  delivered?: { readonly rid: string; readonly digest: string } | undefined;
}

export function encodeToken({ etags, sinceMs, range, delivered }: StreamPosition): Doc {
  return doc({
    _data: encodeDocument(doc({ etags, sinceMs, ...range, ...delivered })).toString('base64url'),
  });
}

export function decodeToken(token: Fields): StreamPosition {
  try {
    const fields = new Fields('token', decodeDocument(Buffer.from(token.string('_data') ?? '', 'base64url')));
    const etags = fields.document('etags') ?? fields.missing('etags');
    const [min = '', max, rid, digest = ''] = ['min', 'max', 'rid', 'digest'].map((field) =>
      fields.string(field),
    );
    return {
      etags: new Map([...etags].map(([container, etag]) => [container, String(etag)])),
      sinceMs: fields.count('sinceMs'),
      range: max === undefined ? undefined : { min, max },
      delivered: rid === undefined ? undefined : { rid, digest },
    };
  } catch (error) {
    throw error instanceof MongoError
      ? new MongoError('InvalidResumeToken', 'The resume token is not valid')
      : error;
  }
}
