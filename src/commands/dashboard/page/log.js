// The end of a node's log, read again and again while it is open.

import { byId, element, list, write } from "./dom.js";
import { NO_ANSWER, ask } from "./state.js";

/** @typedef {{timeMs: number | null, text: string}} Line */
/** @typedef {{problem?: string, container?: string, cut?: boolean, lines?: Line[]}} Answer */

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
 * @param {import("./state.js").Chain} chain
 * @param {() => import("./state.js").ChainNode | undefined} current returns the node's latest state
 * @param {string} container the usual one when empty
 */
export async function openLog(chain, current, container) {
  opened += 1;
  const own = opened;
  const page = byId("log");
  page.replaceChildren("Loading…");
  let end = 0;
  for (let node = current(); node; node = current()) {
    /** @type {Answer} */
    const answer =
      node.health === "stopped"
        ? { problem: "Stopped" }
        : await ask("log", { chain: chain.name, node: node.name, container }).catch(() => NO_ANSWER);
    if (own !== opened) {
      return;
    }
    const isPaused = isBeingRead(page, end);
    const command = `${chain.logsCommand} ${node.name} -c ${answer.container}`;
    const cut = answer.cut ? `These are the last ${answer.lines?.length} lines. For all of them, run: ${command}` : "";
    write(byId("log-cut"), cut);
    write(byId("log-title"), isPaused ? "Logs (paused while you scroll or select)" : "Logs");
    if (!isPaused) {
      show(page, answer);
      end = page.scrollTop;
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    if (own !== opened) {
      return;
    }
  }
}

/**
 * Returns whether the user has scrolled up or selected text.
 * @param {HTMLElement} page
 * @param {number} end the position after the last update; the panel can have shrunk since then
 */
function isBeingRead(page, end) {
  const selection = getSelection();
  const isSelected = selection !== null && !selection.isCollapsed && selection.containsNode(page, true);
  return isSelected || page.scrollTop < Math.min(end, page.scrollHeight - page.clientHeight) - 20;
}

/**
 * @param {HTMLElement} page
 * @param {Answer} answer
 */
function show(page, { problem, container, lines }) {
  if (container) {
    /** @type {HTMLSelectElement} */ (byId("container")).value = container;
  }
  const text = problem ?? (lines ?? []).map((line) => line.text).join("\n");
  write(page, text || "No log output yet.");
  page.scrollTop = page.scrollHeight;
}
