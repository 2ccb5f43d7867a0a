// The end of a node's log, read again and again while it is open.

import { byId, element, list } from "./dom.js";

/** @typedef {{timeMs: number | null, text: string}} Line */

/** Milliseconds from one look to the next. */
const PAUSE_MS = 2000;

/** Counts what was opened, so that an answer about an earlier one is dropped. */
let opened = 0;

/** Stops reading. */
export function closeLog() {
  opened += 1;
}

/** @param {string[]} containers */
export function offerContainers(containers) {
  const choice = /** @type {HTMLSelectElement} */ (byId("container"));
  list(
    choice,
    containers,
    (name) => name,
    (name) => element("option", "", name),
    () => {},
  );
  choice.disabled = containers.length < 2;
}

/**
 * Shows the log of a container until `closeLog` is called, or another one is opened.
 * @param {string} chain
 * @param {string} node
 * @param {string} container the usual one when empty
 */
export async function openLog(chain, node, container) {
  opened += 1;
  const own = opened;
  const page = byId("log");
  page.replaceChildren("Loading…");
  const query = new URLSearchParams({ chain, node, container });
  while (own === opened) {
    /** @type {{problem?: string, container?: string, lines?: Line[]}} */
    let answer;
    try {
      answer = await (await fetch(`log?${query}`)).json();
    } catch {
      answer = { problem: "Cannot connect to kubectl chain dashboard." };
    }
    if (own !== opened) {
      return;
    }
    show(page, answer);
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

/**
 * @param {HTMLElement} page
 * @param {{problem?: string, container?: string, lines?: Line[]}} answer
 */
function show(page, { problem, container, lines }) {
  if (container) {
    /** @type {HTMLSelectElement} */ (byId("container")).value = container;
  }
  const text = problem ?? (lines ?? []).map((line) => line.text).join("\n");
  const shown = text || "No log output yet.";
  if (page.textContent === shown) {
    return;
  }
  // Whoever has scrolled up reads there, and stays.
  const atEnd = page.scrollHeight - page.scrollTop - page.clientHeight < 40;
  page.textContent = shown;
  if (atEnd || page.scrollTop === 0) {
    page.scrollTop = page.scrollHeight;
  }
}
