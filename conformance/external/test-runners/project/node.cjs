const { after, before, beforeEach, test } = require('node:test');
const { start } = require('orrery');
const { OPTIONS, TESTS } = require('./shop.cjs');

let db;
before(async () => {
  db = await start(OPTIONS);
});
beforeEach(() => db.reset({ account: true }));
after(() => db.stop());

for (const [name, run] of TESTS) test(name, () => run(db));
