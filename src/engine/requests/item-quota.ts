/** The quota and usage of a container's items, as responses and post-triggers report them. Sizes in KB. */

/** The figures of the hosted service: 10 GB, whatever is provisioned. */
export const ITEM_QUOTA =
  'documentSize=10240;documentsSize=10485760;documentsCount=-1;collectionSize=10485760;';

export function itemUsage(usage: { readonly itemCount: number; readonly itemBytes: number }): string {
  const usedKb = Math.ceil(usage.itemBytes / 1024);
  return `documentSize=0;documentsSize=${usedKb};documentsCount=${usage.itemCount};collectionSize=${usedKb};`;
}
