// The newest transactions. Stacks report different details, so the table shows only the columns that have a value.

import { byId, element, list, toggle, write } from "./dom.js";
import { NO_ANSWER, ask } from "./state.js";
import { number, since } from "./words.js";

/** @typedef {import("./state.js").Transaction} Transaction */

/** The number of transactions that the program keeps. */
const LISTED = 20;

/**
 * Shortens a hash or an address. A tooltip shows the whole text, and a click selects all of it.
 * @param {string} text
 */
function identifier(text) {
  const code = element("code", "identifier", text);
  code.title = text;
  return code;
}

/** @param {Transaction} transaction */
function time({ timeMs }) {
  const cell = element("time", "muted", "earlier");
  if (timeMs !== undefined) {
    since(cell, timeMs);
  }
  return cell;
}

/** @param {Transaction} transaction */
function blocks({ block, group }) {
  return group && group.firstBlock < block ? `${number(group.firstBlock)}–${number(block)}` : number(block);
}

/**
 * @typedef {{
 *   title: string, style: string, has: (item: Transaction) => unknown, cell: (item: Transaction) => string | Node,
 * }} Column
 * @param {string} ledgerWord
 * @returns {Column[]}
 */
function columns(ledgerWord) {
  const ledgerTitle = `${ledgerWord.charAt(0).toUpperCase()}${ledgerWord.slice(1)}` || "Ledger";
  return [
    { title: "Time", style: "", has: () => true, cell: time },
    { title: ledgerTitle, style: "middle", has: (item) => item.ledger, cell: (item) => item.ledger },
    { title: "Block", style: "number", has: () => true, cell: blocks },
    { title: "ID", style: "", has: (item) => item.id, cell: (item) => identifier(item.id) },
    { title: "Count", style: "number", has: (item) => item.group, cell: (item) => number(item.group?.count ?? 1) },
    { title: "From", style: "middle", has: (item) => item.from, cell: (item) => identifier(item.from) },
    { title: "To", style: "middle", has: (item) => item.to, cell: (item) => identifier(item.to) },
    { title: "Status", style: "state", has: (item) => item.status, cell: (item) => item.status },
  ];
}

/** @param {import("./state.js").Chain} chain */
export function showTransactions(chain) {
  const shown = columns(chain.ledgerWord).filter((column) => chain.transactions.some(column.has));
  /** @param {Column} column */
  const header = ({ title, style }) => Object.assign(element("th", style, title), { scope: "col" });
  list(byId("transaction-columns"), shown, (column) => column.title, header, () => {});
  const layout = shown.map((column) => column.title).join();
  list(
    byId("transactions"),
    chain.transactions,
    (item) => JSON.stringify([chain.name, layout, item]),
    (item) => element("tr", item.failed ? "failed" : "", ...shown.map(({ style, cell }) => element("td", style, cell(item)))),
    () => {},
  );
  toggle(byId("transaction-table"), chain.transactions.length > 0);
  toggle(byId("no-transactions"), chain.transactions.length === 0);
  toggle(byId("more-transactions"), chain.transactions.length >= LISTED);
}

/**
 * Shows what happened to the transaction whose ID is in the search field.
 * @param {string} chain
 * @param {HTMLInputElement} field
 */
export async function findTransaction(chain, field) {
  const [id, found] = [field.value.trim(), byId("found")];
  toggle(found, id !== "");
  if (id === "") {
    return;
  }
  write(found, "Searching…");
  /** @type {{problem?: string, text?: string}} */
  const { problem, text } = await ask("transaction", { chain, id }).catch(() => NO_ANSWER);
  if (field.value.trim() === id) {
    write(found, problem ?? text ?? "");
  }
}
