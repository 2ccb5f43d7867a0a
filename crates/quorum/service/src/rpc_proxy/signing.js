// Precedes filter.js on a node that must not sign for its callers.

/* global isAllowed: writable */

const SIGNING = /^(personal_|eth_(sendTransaction|sign|resend))/;

const isServed = isAllowed;
isAllowed = (method, port) => isServed(method, port) && !SIGNING.test(method);

