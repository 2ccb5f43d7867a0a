// Replaces the state root of 33 zero bytes with 32 zero bytes. Any other response passes unchanged.

// A gRPC message with one field of zero bytes.
const message = (length) => Buffer.concat([Buffer.from([0, 0, 0, 0, length + 2, 0x0a, length]), Buffer.alloc(length)]);

// The QuickJS engine reuses this module for later requests.
const parts = [];

function shorten(request, data, flags) {
  parts.push(Buffer.from(data));
  if (flags.last) {
    const body = Buffer.concat(parts.splice(0));
    request.sendBuffer(body.equals(message(33)) ? message(32) : body, flags);
  }
}

export default { shorten };
