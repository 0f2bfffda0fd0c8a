/**
 * The chaining API of scripts: `__.filter(f)`, `__.chain().filter(f).map(g).value(callback)`. It runs inside
 * the sandbox, on pages of items, because its arguments are the script's own functions. guest-prelude.ts
 * includes this source text.
 */
export const GUEST_CHAIN = `
var STEPS = {
  filter: function (rows, predicate) {
    return rows.filter(function (row) { return holds(predicate, row); });
  },
  map: function (rows, project) { return rows.map(function (row) { return project(row); }); },
  pluck: function (rows, name) {
    return rows.filter(function (row) { return row?.[name] !== undefined; })
      .map(function (row) { return row[name]; });
  },
  flatten: function (rows, isShallow) {
    if (input.isStrict && isShallow === undefined) return rows;
    function flat(list) {
      return list.reduce(function (all, each) {
        return all.concat(Array.isArray(each) && isShallow !== true ? flat(each) : each);
      }, []);
    }
    return rows.reduce(function (all, row) {
      return all.concat(Array.isArray(row) ? (isShallow === true ? row : flat(row)) : [row]);
    }, []);
  },
  unwind: function (rows, inner, project) {
    var result = [];
    rows.forEach(function (row) {
      var list = typeof inner === 'function' ? inner(row) : row[inner];
      if (!Array.isArray(list)) return;
      list.forEach(function (each) { result.push(project ? project(row, each) : each); });
    });
    return result;
  },
  sortBy: function (rows, key) { return sorted(rows, key, 1); },
  sortByDescending: function (rows, key) { return sorted(rows, key, -1); }
};

// The service turns a predicate into SQL, where a path through a missing property matches nothing.
function holds(predicate, row) {
  try {
    return predicate(row);
  } catch (error) {
    if (error instanceof TypeError && / of (undefined|null)$/.test(error.message)) return false;
    throw error;
  }
}

// Types sort as they do in ORDER BY.
function rankOf(key) {
  if (key === null) return 1;
  return ['undefined', 'null', 'boolean', 'number', 'string', 'object'].indexOf(typeof key);
}

function sorted(rows, key, sign) {
  return rows.map(function (row, place) { return { row: row, key: key(row), place: place }; })
    .sort(function (a, b) {
      var order = rankOf(a.key) - rankOf(b.key) || (a.key < b.key ? -1 : a.key > b.key ? 1 : 0);
      return order * sign || a.place - b.place;
    })
    .map(function (each) { return each.row; });
}

function applySteps(steps, items) {
  return steps.reduce(function (list, step) {
    return STEPS[step.name].apply(undefined, [list].concat(step.values));
  }, items);
}

function appendRows(error, rows) {
  if (error) throw error;
  response.appendBody(stringify(rows));
}

// Reads items until the steps have made a page of rows of them, or a read is not accepted.
function runChain(steps, options, callback) {
  if (typeof options === 'function') { callback = options; options = undefined; }
  options = options || {};
  callback = callback || appendRows;
  var needsAll = steps.some(function (step) { return step.name.indexOf('sortBy') === 0; });
  var wanted = options.pageSize > 0 ? options.pageSize : options.pageSize < 0 ? 1000 : 100;
  var items = [], rows = [];
  function read(continuation, pageSize, take) {
    var pageOptions = { pageSize: pageSize, continuation: continuation };
    return collection.readDocuments(input.selfLink, pageOptions, function (error, feed, info) {
      return error ? callback(error, undefined, {}) : take(feed, continuation, info.continuation);
    });
  }
  function end(feed, from, next) {
    return callback(undefined, rows, { continuation: next });
  }
  function takeAll(feed, from, next) {
    items = items.concat(feed);
    if (next) {
      if (!read(next, 1000, takeAll)) throw Error('The items to sort are too many for one run.');
      return undefined;
    }
    try { rows = applySteps(steps, items); } catch (error) { return callback(error, undefined, {}); }
    return end();
  }
  function takePage(feed, from, next) {
    var used = 0;
    function add(row) { rows.push(row); }
    try {
      while (used < feed.length && rows.length < wanted) applySteps(steps, [feed[used++]]).forEach(add);
      // Only a read that ends at the last item used gives the continuation after it.
      if (used < feed.length && read(from, used, end)) return undefined;
      applySteps(steps, feed.slice(used)).forEach(add);
    } catch (error) {
      return callback(error, undefined, {});
    }
    return next && rows.length < wanted && read(next, 1000, takePage) ? undefined : end(feed, from, next);
  }
  return { isAccepted: read(options.continuation, wanted, needsAll ? takeAll : takePage) };
}

// Splits the arguments of a step into its own, and the options and callback that may follow them.
function stepOf(name, given) {
  var rest = Array.prototype.slice.call(given, given[0] === collection ? 1 : 0);
  var count = 1;
  if (name === 'flatten' && typeof rest[0] !== 'boolean' && rest[0] !== undefined) count = 0;
  if (name === 'unwind' && (!rest[1] || typeof rest[1] === 'function')) count = 2;
  return { name: name, values: rest.splice(0, count), rest: rest };
}

function chain(steps) {
  var face = {
    isAccepted: true,
    value: function (options, callback) { return runChain(steps, options, callback); }
  };
  Object.keys(STEPS).forEach(function (name) {
    face[name] = function () { return chain(steps.concat([stepOf(name, arguments)])); };
  });
  return face;
}

collection.chain = function () { return chain([]); };
Object.keys(STEPS).forEach(function (name) {
  collection[name] = function () {
    var step = stepOf(name, arguments);
    return runChain([step], step.rest[0], step.rest[1]);
  };
});
`;
