import type { HttpRequest } from '../../runtime/index.ts';

const METADATA_TARGET = /^\/(\?|$)|^(\/[^/?(]+)?\/Tables([(/?]|$)|[?&]comp=/i;

/** Whether a Table request reads or writes entities; undefined for metadata. The API need not be loaded. */
export function tableRequestKind({ method, target }: HttpRequest): 'read' | 'write' | undefined {
  if (method === 'OPTIONS' || METADATA_TARGET.test(target)) return undefined;
  return method === 'GET' || method === 'HEAD' ? 'read' : 'write';
}
