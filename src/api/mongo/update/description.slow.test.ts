import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { finish } from '../../../base/index.ts';
import { type Doc, isIdentical, parseExtendedJson, toExtendedJson, type Value } from '../bson/index.ts';
import { descriptionSteps } from './description.ts';
import { Draft } from './draft.ts';

const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(null, 1, 'x'.repeat(30)),
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom('a', 'b'), tie('value')),
  ),
}));
const document = value.map((v) => parseExtendedJson(JSON.stringify({ v })) as Doc);

test('applying a description to the old version gives the new one', async () => {
  const property = fc.property(document, document, fc.boolean(), (before, after, isPipeline) => {
    const description = finish(descriptionSteps(before, after, { isPipeline, assigned: [] }));
    expect(description === null).toBe(isIdentical(before, after));
    if (description === null) return;
    const draft = new Draft(before);
    for (const cut of description.get('truncatedArrays') as Doc[]) {
      const parts = String(cut.get('field')).split('.');
      draft.set(parts, (draft.get(parts) as Value[]).slice(0, cut.get('newSize') as number));
    }
    for (const field of description.get('removedFields') as string[]) draft.set(field.split('.'), undefined);
    for (const [field, set] of description.get('updatedFields') as Doc) draft.set(field.split('.'), set);
    expect(toExtendedJson(draft.root)).toEqual(toExtendedJson(after));
  });
  await fc.assert(property, { seed: 1, numRuns: 3000 });
});
