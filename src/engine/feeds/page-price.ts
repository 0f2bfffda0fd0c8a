import {
  type CompiledQuery,
  type ExecuteOptions,
  PAGE_CHARGE,
  priceOf,
  type QueryPage,
  type ScanKind,
  searchedNames,
} from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { type Charged, charged, LOOKUP_CHARGE } from '../requests/charge.ts';

export interface PricedPage extends Charged {
  readonly scan?: ScanKind | undefined;
}

/** The charge of a page of a query, or of a listing, from a client or a script. Notes it for the report. */
export async function pricePage(
  { handle, compiled, isListing }: { handle: ContainerHandle; compiled: CompiledQuery; isListing: boolean },
  options: ExecuteOptions,
  page: QueryPage,
): Promise<PricedPage> {
  handle.indexUse?.searched(searchedNames(compiled));
  const { charge: units, scan } = await priceOf(compiled, options, page);
  const { charge, surcharge } = charged(
    isListing ? Math.max(LOOKUP_CHARGE, units - PAGE_CHARGE) : units,
    page.charge,
  );
  return { charge, surcharge, scan };
}
