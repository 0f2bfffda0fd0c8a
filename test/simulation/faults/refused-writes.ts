import { wrapped } from '../../kit/wrapped.ts';
import type { RegionUnderTest } from '../environment/region-under-test.ts';

/** A planted fault: a create that is refused with a conflict overwrites the item all the same. */
export function writingWhenRefused(region: RegionUnderTest): RegionUnderTest {
  return wrapped(region, {
    call: (request) =>
      region.call(request).catch(async (error) => {
        if (request.kind === 'create' && error.code === 'Conflict')
          await region.call({ ...request, kind: 'upsert' });
        throw error;
      }),
  });
}
