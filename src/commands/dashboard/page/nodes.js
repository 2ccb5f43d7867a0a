// The table of nodes, and what is told about one of them.

import { byId, element, list, toggle, write } from "./dom.js";
import { ago, number, state } from "./words.js";

/**
 * @typedef {import("./state.js").Chain} Chain
 * @typedef {import("./state.js").ChainNode} ChainNode
 */

/** From how many nodes on they can be filtered. */
const MANY = 12;

/** Ledgers that a cell names. */
const NAMED = 2;

/** The maximum number of endpoint lines in a row. The node's dialog lists all endpoints. */
const ADDRESSES = 3;

/**
 * The heights of a node: `1,042`, or `trade 1,042, market 17`.
 * @param {ChainNode} node
 */
export function heights(node) {
  const all = node.ledgers.slice(0, NAMED).map((it) => `${it.name}\u00a0${number(it.height)}`.trim());
  const more = node.ledgers.length - all.length;
  return more > 0 ? `${all.join(", ")} and ${more} more` : all.join(", ");
}

/**
 * The part of a node in the consensus, once for all ledgers that have the same.
 * @param {ChainNode} node
 */
export function parts(node) {
  const all = node.ledgers.map((it) => (it.leads ? `${it.part} (leader)`.trim() : it.part));
  return [...new Set(all.filter((part) => part !== ""))].join("; ");
}

/**
 * The cluster addresses that lead to several nodes.
 * @param {Chain} chain
 */
function sharedAddresses(chain) {
  const users = Map.groupBy(chain.nodes.flatMap((node) => node.endpoints), (it) => it.inside);
  return new Set([...users].filter(([, all]) => all.length > 1).map(([address]) => address));
}

/**
 * The endpoints to show in a node's row: one per port, and only the external endpoints if the node has any.
 * @param {ChainNode} node
 * @param {Set<string>} shared addresses to omit, because they are not the node's own
 * @returns {string[]}
 */
export function addresses(node, shared) {
  const own = node.endpoints.filter((it) => !shared.has(it.inside));
  const external = own.filter((it) => it.outside);
  const all = external.length > 0 ? external : own;
  const distinct = all.filter((it, at) => all.findIndex((other) => other.port === it.port) === at);
  return distinct.map((it) => `${it.port} ${it.outside ?? it.inside}`);
}

/**
 * Whether a node has all words of a filter.
 * @param {ChainNode} node
 * @param {string} filter
 */
export function matches(node, filter) {
  const own = [node.name, node.kind, state(node), node.host ?? "", parts(node)].join(" ").toLowerCase();
  return filter.toLowerCase().split(/\s+/).every((word) => own.includes(word));
}

/**
 * @param {(id: string) => void} open
 * @returns {(node: ChainNode) => HTMLTableRowElement}
 */
function create(open) {
  return (node) => {
    const name = element("button", "name", node.name);
    name.type = "button";
    const row = element(
      "tr",
      "",
      element("th", "", element("i", "dot"), name, element("span", "addresses muted")),
      element("td", "", element("span", "state"), element("span", "reason muted")),
      element("td", "number", element("span"), element("span", "behind")),
      element("td", "middle"),
      element("td", "number middle"),
      element("td", "number wide"),
      element("td", "wide muted"),
    );
    row.cells[0]?.setAttribute("scope", "row");
    row.addEventListener("click", () => open(node.id));
    return row;
  };
}

/**
 * @param {HTMLTableRowElement} row
 * @param {ChainNode} node
 * @param {Set<string>} shared
 */
function update(row, node, shared) {
  const leads = node.ledgers.some((it) => it.leads);
  row.className = node.health;
  const [name, how, height, part, peers, restarts, host] = row.cells;
  if (!name || !how || !height || !part || !peers || !restarts || !host) {
    return;
  }
  name.firstElementChild?.setAttribute("class", `dot ${node.health}${leads ? " leads" : ""}`);
  if (name.lastElementChild) {
    const all = addresses(node, shared);
    const shown = all.length > ADDRESSES ? [...all.slice(0, ADDRESSES - 1), `and ${all.length - ADDRESSES + 1} more`] : all;
    list(name.lastElementChild, shown, (it) => it, (it) => element("code", "", it), () => {});
  }
  const [word, reason] = how.children;
  const [blocks, behind] = height.children;
  if (word && reason && blocks && behind) {
    write(word, state(node));
    write(reason, node.why ?? "");
    write(blocks, heights(node));
    // One or two blocks are made while the nodes are asked.
    const late = Math.max(0, ...node.ledgers.map((it) => it.behind));
    write(behind, late > 2 ? `${number(late)} behind` : "");
  }
  write(part, parts(node));
  write(peers, node.peers === null ? "" : number(node.peers));
  write(restarts, node.restarts ? number(node.restarts) : "");
  write(host, node.host ?? "");
}

/**
 * @param {Chain} chain
 * @param {string} filter
 * @param {(id: string) => void} open
 */
export function showNodes(chain, filter, open) {
  write(byId("nodes-title"), chain.nodes.length > chain.nodeCount ? "Nodes and add-ons" : "Nodes");
  toggle(byId("filter-label"), chain.nodes.length > MANY || filter !== "");
  const nodes = chain.nodes.filter((node) => matches(node, filter));
  const shared = sharedAddresses(chain);
  list(byId("nodes"), nodes, (node) => node.id, create(open), (row, node) => update(row, node, shared));
  toggle(byId("no-nodes"), nodes.length === 0);
}

/**
 * Tells about one node.
 * @param {ChainNode} node
 * @param {Chain} chain
 */
export function showFacts(node, chain) {
  write(byId("node-name"), node.name);
  write(byId("node-why"), node.why ?? "");
  toggle(byId("node-why"), node.why !== null);
  const hint = byId("node-hint");
  write(hint.firstElementChild ?? hint, node.hint ?? "");
  toggle(hint, node.hint !== null);
  /** @type {[string, string][]} */
  const facts = [
    ["Status", state(node)],
    ["Height", heights(node)],
    ["Role", parts(node)],
    ["Connections", node.peers === null ? "" : number(node.peers)],
    ["Created", node.created === null ? "" : ago(Date.parse(node.created))],
    ["Restarts", number(node.restarts)],
    ["Kubernetes node", node.host ?? ""],
  ];
  list(
    byId("node-facts"),
    facts.filter(([, value]) => value !== ""),
    ([name]) => name,
    ([name]) => element("div", "", element("dt", "muted", name), element("dd")),
    (line, [, value]) => write(line.lastElementChild ?? line, value),
  );
  const shared = sharedAddresses(chain);
  /** @param {import("./state.js").Endpoint} endpoint */
  const label = ({ port, inside }) => (shared.has(inside) ? `${port} (shared with other nodes)` : port);
  toggle(byId("node-endpoints"), node.endpoints.length > 0);
  list(
    byId("endpoints"),
    node.endpoints,
    (it) => JSON.stringify(it),
    (it) => element("tr", "", ...[label(it), it.inside, it.outside ?? "none"].map((text) => element("td", "", text))),
    () => {},
  );
}
