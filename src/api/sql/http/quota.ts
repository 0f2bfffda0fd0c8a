/** The headers `x-ms-resource-quota` and `x-ms-resource-usage`. Sizes are in KB. */
import type { ResultHead } from '../../../engine/index.ts';
import { SCRIPTS_MAX, type ScriptResourceKind } from '../../../resource/index.ts';

/** The figures of the hosted service: 10 GB, whatever is provisioned. */
export const ITEM_QUOTA =
  'documentSize=10240;documentsSize=10485760;documentsCount=-1;collectionSize=10485760;';

const SCRIPT_NAMES = {
  userDefinedFunction: 'functions',
  storedProcedure: 'storedProcedures',
  trigger: 'triggers',
};

export function itemUsage({ itemCount, itemBytes }: NonNullable<ResultHead['usage']>): string {
  const usedKb = Math.ceil(itemBytes / 1024);
  return `documentSize=0;documentsSize=${usedKb};documentsCount=${itemCount};collectionSize=${usedKb};`;
}

export function scriptQuotaHeaders(kind: ScriptResourceKind, count: number): string[] {
  const name = SCRIPT_NAMES[kind];
  return ['x-ms-resource-quota', `${name}=${SCRIPTS_MAX[kind]};`, 'x-ms-resource-usage', `${name}=${count};`];
}
