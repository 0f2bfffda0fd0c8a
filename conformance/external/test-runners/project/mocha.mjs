import { start } from 'orrery';
import { OPTIONS, TESTS } from './shop.cjs';

const db = await start(OPTIONS);
beforeEach(() => db.reset({ account: true }));
after(() => db.stop());

for (const [name, run] of TESTS) it(name, () => run(db));
