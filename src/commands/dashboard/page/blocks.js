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
 * The milliseconds that a full-height bar represents: twice the average, so that a late block stands out.
 * @param {Ledger} ledger
 */
function scale(ledger) {
  return 2 * (ledger.blockTimeMs || 1);
}

/**
 * @param {SVGSVGElement} chart
 * @param {Ledger} ledger
 */
function draw(chart, ledger) {
  const all = times(ledger);
  const full = scale(ledger);
  const first = BARS - all.length;
  list(
    chart,
    all.map((block, at) => ({ ...block, at })),
    (block) => String(block.height),
    () => shape("rect", { width: STEP - 3, rx: 1.5 }, shape("title")),
    (bar, { at, height, ms }) => {
      const tall = Math.max(2, Math.min(1, ms / full) * HEIGHT);
      bar.setAttribute("x", String((first + at) * STEP));
      bar.setAttribute("y", String(HEIGHT - tall));
      bar.setAttribute("height", String(tall));
      bar.setAttribute("class", ms > full * 1.5 ? "late" : "");
      if (bar.firstElementChild) {
        write(bar.firstElementChild, `Block ${number(height)}: ${span(ms)}`);
      }
    },
  );
}

/** @param {Ledger} ledger */
function create(ledger) {
  const chart = shape("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, class: "bars", role: "img" });
  chart.setAttribute("preserveAspectRatio", "none");
  chart.setAttribute("aria-label", "Bar chart of the time between recent blocks");
  return element(
    "article",
    "ledger",
    element("h3", "ledger-name", ledger.name),
    element("p", "", element("span", "height"), " ", element("span", "muted", "block height")),
    element(
      "p",
      "pace muted",
      element("span", "every"),
      element("span", "", "Latest block: ", element("span", "newest")),
      element("span", "leader"),
    ),
    element(
      "figure",
      "chart muted",
      element("figcaption", "", element("span", "", "Time between blocks"), element("span", "scale")),
      chart,
      element("p", "axis", element("span", "", "older"), element("span", "", "latest")),
    ),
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
  write(part(".every"), blockTimeMs === null ? "" : `Average block time: ${span(blockTimeMs)}`);
  const newest = ledger.blocks.at(-1);
  if (newest) {
    since(part(".newest"), newest.timeMs);
  }
  write(part(".leader"), leader === null ? "" : `Leader: ${leader}`);
  toggle(part(".chart"), ledger.blocks.length > 1);
  write(part(".scale"), `0 to ${span(scale(ledger))}`);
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
