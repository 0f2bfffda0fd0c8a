const { start } = require('orrery');
const { OPTIONS, TESTS } = require('./shop.cjs');

let db;
beforeAll(async () => {
  db = await start(OPTIONS);
});
beforeEach(() => db.reset({ account: true }));
afterAll(() => db.stop());

for (const [name, run] of TESTS) test(name, () => run(db));
