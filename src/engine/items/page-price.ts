import {
  type CompiledQuery,
  type ExecuteOptions,
  isUnselective,
  PAGE_CHARGE,
  priceOf,
  type QueryPage,
  type ScanKind,
  searchedNames,
} from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { LOOKUP_CHARGE, roundCharge } from '../requests/charge.ts';

export interface PricedPage {
  readonly charge: number;
  readonly scan?: ScanKind | undefined;
  readonly isUnselective?: boolean;
}

/** The charge of a page of a query, or of a listing, from a client or a script. Notes it for the report. */
export async function pricePage(
  { handle, compiled, isListing }: { handle: ContainerHandle; compiled: CompiledQuery; isListing: boolean },
  options: ExecuteOptions,
  page: QueryPage,
): Promise<PricedPage> {
  handle.indexUse?.searched(searchedNames(compiled));
  const { paths } = handle.record.definition.partitionKey;
  const { charge: units, scan, loaded } = await priceOf(compiled, options, page, paths);
  const charge = roundCharge(isListing ? Math.max(LOOKUP_CHARGE, units - PAGE_CHARGE) : units);
  const isInVain = handle.indexUse !== undefined && (await isUnselective(compiled, options, page, loaded));
  return { charge, scan, isUnselective: isInVain };
}
