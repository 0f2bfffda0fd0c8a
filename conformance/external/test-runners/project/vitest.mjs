import { start } from 'orrery';
import { afterAll, beforeEach, test } from 'vitest';
import { OPTIONS, TESTS } from './shop.cjs';

const db = await start(OPTIONS);
beforeEach(() => db.reset({ account: true }));
afterAll(() => db.stop());

for (const [name, run] of TESTS) test(name, () => run(db));
