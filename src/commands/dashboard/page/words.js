// Numbers and times for people.

const NUMBERS = new Intl.NumberFormat("en");

/**
 * `1,042,117`.
 * @param {number} value
 */
export function number(value) {
  return NUMBERS.format(value);
}

/**
 * `1 node`, `4 nodes`.
 * @param {number} count
 * @param {string} word
 */
export function counted(count, word) {
  return `${number(count)} ${word}${count === 1 ? "" : "s"}`;
}

/**
 * A time span in its largest unit: `50 ms`, `2.5 s`, `12 min`.
 * @param {number} ms
 */
export function span(ms) {
  if (ms < 1000) {
    return `${Math.round(ms)} ms`;
  }
  const seconds = ms / 1000;
  if (seconds < 10) {
    return `${Number(seconds.toFixed(1))} s`;
  }
  if (seconds < 120) {
    return `${Math.round(seconds)} s`;
  }
  const minutes = seconds / 60;
  if (minutes < 120) {
    return `${Math.round(minutes)} min`;
  }
  const hours = minutes / 60;
  return hours < 48 ? `${Math.round(hours)} h` : `${Math.round(hours / 24)} days`;
}

/**
 * How long ago something was.
 * @param {number} timeMs
 */
export function ago(timeMs) {
  const passed = Date.now() - timeMs;
  return passed < 1000 ? "just now" : `${span(Math.floor(passed / 1000) * 1000)} ago`;
}

/**
 * Marks an element whose text is a time that passes; `tick` keeps it true.
 * @param {HTMLElement} at
 * @param {number} timeMs
 */
export function since(at, timeMs) {
  at.dataset.since = String(timeMs);
  at.title = new Date(timeMs).toLocaleString();
  at.textContent = ago(timeMs);
}

/** Writes all passing times anew. */
export function tick() {
  for (const at of document.querySelectorAll("[data-since]")) {
    if (at instanceof HTMLElement) {
      const text = ago(Number(at.dataset.since));
      if (at.textContent !== text) {
        at.textContent = text;
      }
    }
  }
}

/**
 * A state in one word. Kubernetes' own word says more about a pod that is down.
 * @param {import("./state.js").ChainNode} node
 */
export function state(node) {
  switch (node.health) {
    case "ready":
      return "ready";
    case "silent":
      return "not working";
    case "stopped":
      return "stopped";
    default:
      return node.status === "Running" ? "not ready" : node.status;
  }
}
