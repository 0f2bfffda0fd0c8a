import type { Items, ScanRequest, ScanResult } from '../../engine/index.ts';

interface PagingOptions {
  /** Each page's request units and loaded items are added to it before the page is yielded. */
  readonly payer?: { charge: number; examined?: number };
  /** The size of the next page, given that of the last. By default it stays the same. */
  readonly nextSize?: (size: number | undefined) => number;
}

/** The pages of a scan. A page is read only when the caller asks for it. */
export async function* scanPages(
  items: Pick<Items, 'scan'>,
  first: ScanRequest,
  { payer, nextSize }: PagingOptions = {},
): AsyncGenerator<ScanResult, void> {
  for (let request = first; ;) {
    const page = await items.scan(request);
    if (payer !== undefined) payer.charge += page.charge;
    if (payer?.examined !== undefined) payer.examined += page.examinedCount;
    yield page;
    const { continuation } = page;
    if (continuation === undefined) return;
    request = { ...request, continuation, ...(nextSize && { itemCountMax: nextSize(request.itemCountMax) }) };
  }
}
