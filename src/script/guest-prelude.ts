/**
 * The globals of a script, as source text for the sandbox: `getContext()`, `__` and `console`.
 *
 * The prelude is evaluated before the script, in a realm that has only the JavaScript built-ins. It is a
 * function of (now, random, spatial) that returns three entry points for the host: `begin` and `resume` pass
 * JSON text in, and `report` passes it out.
 *
 * A call on the collection only queues a request and its callback. When the script returns, the host executes
 * the queued requests in order, and then the callbacks run. So nothing here blocks, and a script needs one
 * message for each round of callbacks rather than one for each call.
 *
 * A script can tamper with all of this, so the host trusts nothing but the shape of the JSON that it gets.
 */
import { GUEST_CHAIN } from './guest-chain.ts';
import { GUEST_SPATIAL } from './guest-spatial.ts';

export const GUEST_PRELUDE = `(function (now, random, spatial) {
'use strict';
var global = globalThis;
var parse = JSON.parse, stringify = JSON.stringify;
var asked = [], waiting = [], input, startedMs, requests, hasRefused, log, unsettled;
var thrown, isThrown = false, evaluate = eval;

${dateAndChance()}
${numberedErrors()}
${requestQueue()}
${requestAndResponse()}
${collectionApi()}
${GUEST_CHAIN}
${GUEST_SPATIAL}
${consoleApi()}
${entryPoint()}
${hostEnds()}
})`;

/** Time and randomness come from the host, so that a run can be reproduced. */
function dateAndChance(): string {
  return `
var RealDate = Date;
function HostDate() {
  if (!new.target) return new RealDate(now()).toString();
  return Reflect.construct(RealDate, arguments.length === 0 ? [now()] : arguments, new.target);
}
HostDate.prototype = RealDate.prototype;
RealDate.prototype.constructor = HostDate;
HostDate.now = function () { return now(); };
HostDate.parse = RealDate.parse;
HostDate.UTC = RealDate.UTC;
global.Date = HostDate;
Math['random'] = function () { return random(); };
`;
}

/** Azure's engine accepts `new Error(number, message)`, and scripts set their error codes that way. */
function numberedErrors(): string {
  return `
var RealError = Error;
global.Error = function Error(number, message) {
  var isNumbered = typeof number === 'number';
  var hasText = isNumbered && message !== undefined && typeof message !== 'object';
  var error = Reflect.construct(RealError, hasText ? [message] : arguments, new.target || Error);
  if (isNumbered) error.number = number;
  return error;
};
Object.setPrototypeOf(Error, RealError);
Error.prototype = RealError.prototype;
RealError.prototype.constructor = Error;
`;
}

function requestQueue(): string {
  return `
function fail(error) {
  if (isThrown) return;
  isThrown = true;
  thrown = error;
}

// An async function fails by its promise.
function watch(result) {
  if (!result || typeof result.then !== 'function') return;
  unsettled += 1;
  result.then(function () { unsettled -= 1; }, fail);
}

function isAccepted() {
  if (now() - startedMs > input.acceptMs || requests >= input.requestsMax) hasRefused = true;
  return !hasRefused;
}

function ask(request, options, callback, settle) {
  if (typeof options === 'function') { callback = options; options = undefined; }
  if (callback !== undefined && callback !== null && typeof callback !== 'function') {
    throw TypeError('The callback of a collection call must be a function.');
  }
  if (!isAccepted()) return false;
  requests += 1;
  request.options = options === undefined || options === null ? {} : options;
  // Now, not when it is sent: the script may change the object as soon as it has it back.
  asked.push(stringify(request));
  waiting.push({ callback: callback, settle: settle });
  return true;
}

function errorOf(failure) {
  var error = Error(failure.body);
  error.number = failure.number;
  error.body = failure.body;
  return error;
}

function deliver(entry, answer) {
  if (answer.error !== undefined) {
    if (!entry.callback) throw errorOf(answer.error);
    watch(entry.callback(errorOf(answer.error), undefined, {}));
    return;
  }
  if (entry.callback) watch(entry.settle(entry.callback, answer));
}

function giveResource(callback, answer) {
  if (answer.notModified) return callback(undefined, undefined, answer);
  var resource = answer.resource;
  return callback(undefined, resource, resource === undefined ? {} : { etag: resource._etag });
}

function giveFeed(callback, answer) {
  return callback(undefined, answer.feed, { continuation: answer.continuation });
}

function giveNothing(callback) {
  return callback(undefined, {});
}
`;
}

function requestAndResponse(): string {
  return `
function isBody(name) { return String(name).toLowerCase() === 'body'; }

// Each of the given values also has a getter of its own, such as getOperationType.
function message(body, values, onSet) {
  function setBody(value) { body = value; onSet(); }
  function appendBody(value) { setBody(body === undefined ? value : textOf(body) + textOf(value)); }
  var face = {
    getBody: function () { return body; },
    setBody: setBody,
    appendBody: appendBody,
    getValue: function (name) { return isBody(name) ? body : values[name]; },
    setValue: function (name, value) {
      if (isBody(name)) setBody(value);
      else values[name] = value;
    },
    appendValue: function (name, value) {
      if (isBody(name)) appendBody(value);
      else values[name] = values[name] === undefined ? value : String(values[name]) + value;
    }
  };
  Object.keys(values).forEach(function (name) {
    if (values[name] !== undefined) face['get' + name] = function () { return values[name]; };
  });
  return face;
}

function textOf(value) {
  return typeof value === 'string' ? value : stringify(value);
}

function restrictTrigger() {
  function refusal(text) { return function () { throw Error(text); }; }
  var isPostTrigger = input.responseValues !== undefined;
  if (isPostTrigger) {
    request.setBody = request.appendBody = request.setValue = request.appendValue =
      refusal('The request cannot be changed in a post-trigger.');
    refuseNewValues(response, 'response');
    return;
  }
  context.getResponse = refusal('The response is not available in a pre-trigger.');
  refuseNewValues(request, 'request');
}

function refuseNewValues(face, title) {
  ['setValue', 'appendValue'].forEach(function (method) {
    var change = face[method];
    face[method] = function (name, value) {
      if (!isBody(name) && face.getValue(name) === undefined) {
        throw Error('The ' + title + ' has no value ' + name + '.');
      }
      change(name, value);
    };
  });
}

var request, response, isResponseSet;
`;
}

function collectionApi(): string {
  return `
var collection = {
  getSelfLink: function () { return input.selfLink; },
  getAltLink: function () { return input.altLink; },
  createDocument: function (link, body, options, callback) {
    return ask({ op: 'create', link: link, body: body }, options, callback, giveResource);
  },
  upsertDocument: function (link, body, options, callback) {
    return ask({ op: 'upsert', link: link, body: body }, options, callback, giveResource);
  },
  readDocument: function (link, options, callback) {
    return ask({ op: 'read', link: link }, options, callback, giveResource);
  },
  replaceDocument: function (link, body, options, callback) {
    return ask({ op: 'replace', link: link, body: body }, options, callback, giveResource);
  },
  patchDocument: function (link, patch, options, callback) {
    return ask({ op: 'patch', link: link, body: patch }, options, callback, giveResource);
  },
  deleteDocument: function (link, options, callback) {
    return ask({ op: 'delete', link: link }, options, callback, giveNothing);
  },
  queryDocuments: function (link, query, options, callback) {
    return ask({ op: 'query', link: link, query: query }, options, callback, giveFeed);
  },
  readDocuments: function (link, options, callback) {
    return ask({ op: 'list', link: link }, options, callback, giveFeed);
  }
};
['createAttachment', 'readAttachment', 'replaceAttachment', 'upsertAttachment', 'deleteAttachment',
  'readAttachments', 'queryAttachments'].forEach(function (name) {
  collection[name] = function () { throw Error('Attachments are not supported: ' + name + '.'); };
});
var context = {
  getCollection: function () { return collection; },
  getRequest: function () { return request; },
  getResponse: function () { return response; },
  abort: function (error) { fail(error); throw error; }
};
function isPure() { return input.kind === 'function' || input.kind === 'responder'; }
function expose() {
  if (input.isStrict) global.console = { log: write };
  if (isPure()) return;
  if (input.kind === 'trigger' && input.isStrict) restrictTrigger();
  global.getContext = function () { return context; };
  global.__ = collection;
  collection.request = request;
  collection.response = response;
  global.ErrorCodes = {
    BadRequest: 400, Forbidden: 403, NotFound: 404, RequestTimeout: 408, Conflict: 409,
    PreconditionFailed: 412, RequestEntityTooLarge: 413, TooManyRequests: 429, RetryWith: 449,
    InternalServerError: 500, ServiceUnavailable: 503
  };
}
`;
}

function consoleApi(): string {
  return `
function formatted(values) {
  var place = 0;
  var text = '';
  if (typeof values[0] === 'string') {
    place = 1;
    text = values[0].replace(/%[sdifjoO%]/g, function (mark) {
      if (mark === '%%') return '%';
      if (place >= values.length) return mark;
      var value = values[place++];
      if (mark === '%d' || mark === '%f') return String(Number(value));
      if (mark === '%i') return String(parseInt(value, 10));
      return mark === '%s' ? String(value) : stringify(value);
    });
  }
  for (; place < values.length; place++) {
    var value = values[place];
    text += (text === '' ? '' : ' ') + (typeof value === 'object' ? stringify(value) : String(value));
  }
  return text;
}
function write() {
  if (input.logCharactersMax > log.length) log += (log === '' ? '' : '\\n') + formatted(arguments);
}
global.console = { log: write, info: write, warn: write, error: write, debug: write };
`;
}

/**
 * A script's body may be any form of function, a method without `function`, or statements that declare one.
 */
function entryPoint(): string {
  return `
function entryOf(source) {
  var first;
  try {
    var value = evaluate('(' + source + '\\n)');
    if (typeof value === 'function') return value;
  } catch (error) {
    first = error;
  }
  try {
    var holder = evaluate('({' + source + '\\n})');
    var names = Object.keys(holder);
    if (names.length > 0 && typeof holder[names[0]] === 'function') return holder[names[0]];
  } catch (error) {
    first = first || error;
  }
  // Where a statement begins: comments speak of functions too.
  var named = /(?:^|[;}]|\\*\\/)\\s*(?:async\\s+)?function\\s*\\*?\\s*([A-Za-z_$][\\w$]*)/m.exec(source);
  // Strict text keeps its declarations to itself, so it has to hand the function out.
  var forms = named ? [source + '\\n;' + named[1]] : [];
  // An anonymous function, followed by a semicolon or by functions that it calls.
  forms.push('var __main = ' + source + '\\n;__main');
  for (var place = 0; place < forms.length; place++) {
    try {
      var declared = evaluate(forms[place]);
      if (typeof declared === 'function') return declared;
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      if (named && place === 0) first = error;
    }
  }
  throw first || new SyntaxError('The body of a script must be a function.');
}
`;
}

function hostEnds(): string {
  return `
function guarded(work) {
  try { work(); } catch (error) { fail(error); }
}

function respond(entry, question) {
  if (question === undefined) return;
  asked.push(stringify({ body: entry(question) }));
  waiting.push({ callback: entry, settle: function (_, next) { respond(entry, next.resource); } });
}

function run() {
  expose();
  var entry = entryOf(input.source);
  var values = input.arguments;
  if (input.kind === 'responder') return respond(entry, values[0]);
  if (input.kind !== 'function') {
    watch(entry.apply(undefined, values));
    return;
  }
  // A function of queries runs over many rows in one call; an empty list stands for undefined.
  response.setBody(values.map(function (row) {
    var value = entry.apply(undefined, row);
    return value === undefined ? [] : [value];
  }));
}

function describe(error) {
  var isObject = error !== null && typeof error === 'object';
  var text;
  if (isObject && typeof error.message === 'string') {
    text = String(error.name || 'Error') + ': ' + error.message;
  } else if (isObject && typeof error.body === 'string') text = 'Error: ' + error.body;
  else text = isObject ? stringify(error) : String(error);
  return {
    message: text,
    stack: isObject && typeof error.stack === 'string' ? error.stack.slice(0, 1000) : '',
    number: isObject && Number.isInteger(error.number) ? error.number : undefined
  };
}

return {
  begin: function (text) {
    input = parse(text);
    startedMs = now();
    requests = 0;
    unsettled = 0;
    hasRefused = false;
    log = '';
    isResponseSet = false;
    request = message(input.requestBody, { OperationType: input.operationType }, function () {});
    response = message(input.responseBody, input.responseValues || {}, function () { isResponseSet = true; });
    guarded(run);
  },
  resume: function (text) {
    var answers = parse(text);
    var entries = waiting.splice(0, answers.length);
    for (var place = 0; place < entries.length && !isThrown; place++) {
      guarded(function () { deliver(entries[place], answers[place]); });
    }
  },
  // The host passes a reason if a rejected promise has no handler. Until the end, the script may yet attach
  // one.
  report: function (reason) {
    if (arguments.length > 0 && waiting.length === 0 && !isPure()) {
      fail(reason === undefined ? Error('A promise was rejected, and has no handler.') : reason);
    }
    // Nothing but an answer can wake it. To stop at a call that was not accepted is how long work is bounded.
    if (unsettled > 0 && waiting.length === 0 && !hasRefused) {
      fail(Error('The script waits for a promise that is never settled.'));
    }
    if (isThrown) return stringify({ thrown: describe(thrown), log: log, hasRefused: hasRefused });
    if (waiting.length > 0) return '{"asked":[' + asked.splice(0).join(',') + ']}';
    return stringify({
      body: isResponseSet ? response.getBody() : undefined,
      requestBody: request.getBody(), log: log, hasRefused: hasRefused
    });
  }
};
`;
}
