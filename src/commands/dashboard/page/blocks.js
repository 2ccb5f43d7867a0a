// The ledgers: how high they are, how fast they grow, and who leads.

import { element, list, shape, toggle, byId, write } from "./dom.js";
import { number, since, span } from "./words.js";

/** @typedef {import("./state.js").Ledger} Ledger */

/** Bars of the chart. */
const BARS = 40;

/** Width of the chart, and of each bar with its gap. */
const WIDTH = 400;
const STEP = WIDTH / BARS;

/** Height of the chart. */
const HEIGHT = 48;

/**
 * Milliseconds for each of the newest blocks. Where several came between two looks, each has the same part of the time.
 * @param {Ledger} ledger
 * @returns {{height: number, ms: number}[]}
 */
export function times(ledger) {
  const all = [];
  for (let at = 1; at < ledger.blocks.length; at += 1) {
    const [before, block] = ledger.blocks.slice(at - 1, at + 1);
    if (before && block) {
      const ms = Math.max(0, block.timeMs - before.timeMs) / (block.height - before.height);
      all.push({ height: block.height, ms });
    }
  }
  return all.slice(-BARS);
}

/**
 * @param {SVGSVGElement} chart
 * @param {Ledger} ledger
 */
function draw(chart, ledger) {
  const all = times(ledger);
  // The usual block is half as high as the chart, and a late one stands out.
  const usual = ledger.blockTimeMs || 1;
  const first = BARS - all.length;
  list(
    chart,
    all.map((block, at) => ({ ...block, at })),
    (block) => String(block.height),
    () => shape("rect", { width: STEP - 3, rx: 1.5 }, shape("title")),
    (bar, { at, height, ms }) => {
      const tall = Math.max(2, Math.min(1, ms / usual / 2) * HEIGHT);
      bar.setAttribute("x", String((first + at) * STEP));
      bar.setAttribute("y", String(HEIGHT - tall));
      bar.setAttribute("height", String(tall));
      bar.setAttribute("class", ms > usual * 3 ? "late" : "");
      if (bar.firstElementChild) {
        write(bar.firstElementChild, `Block ${number(height)}: ${span(ms)}`);
      }
    },
  );
}

/** @param {Ledger} ledger */
function create(ledger) {
  const chart = shape("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, class: "bars", role: "img" });
  chart.setAttribute("aria-label", "Block times of the latest blocks");
  return element(
    "article",
    "ledger",
    element("h3", "ledger-name", ledger.name),
    element("p", "height"),
    element("p", "pace muted", element("span", "every"), element("span", "", "newest ", element("span", "newest"))),
    chart,
    element("p", "leader muted"),
  );
}

/**
 * @param {HTMLElement} article
 * @param {Ledger} ledger
 */
function update(article, ledger) {
  /** @param {string} name */
  const part = (name) => /** @type {HTMLElement} */ (article.querySelector(name));
  write(part(".height"), number(ledger.height));
  toggle(part(".ledger-name"), ledger.name !== "");
  const { blockTimeMs, leader } = ledger;
  write(part(".every"), blockTimeMs === null ? "" : `one every ${span(blockTimeMs)}`);
  const newest = ledger.blocks.at(-1);
  if (newest) {
    since(part(".newest"), newest.timeMs);
  }
  write(part(".leader"), leader === null ? "" : `${leader} leads`);
  const chart = article.querySelector("svg");
  if (chart) {
    draw(chart, ledger);
  }
}

/** @param {import("./state.js").Chain} chain */
export function showLedgers(chain) {
  const word = chain.ledgerWord;
  write(byId("ledgers-title"), word ? `${word.charAt(0).toUpperCase()}${word.slice(1)}s` : "Blocks");
  list(byId("ledgers"), chain.ledgers, (it) => it.name, create, update);
  byId("ledgers").classList.toggle("several", chain.ledgers.length > 1);
  toggle(byId("no-ledgers"), chain.ledgers.length === 0);
}
