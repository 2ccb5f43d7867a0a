// The ring: nodes where the program has placed them, and a chord for each connection.

import { byId, list, shape, write } from "./dom.js";
import { counted, state } from "./words.js";

/**
 * @typedef {import("./state.js").Chain} Chain
 * @typedef {import("./state.js").ChainNode} ChainNode
 * @typedef {import("./state.js").Place} Place
 */

/** The middle of the picture. */
const MIDDLE = 500;

/** What is shown of the drawing: names stand beside the ring, or like spokes all around it. */
const BESIDE = "-110 52 1220 884";
const AROUND = "-60 -60 1120 1120";

/** From how many nodes on their names stand like spokes. */
const SPOKES = 25;

/** From how many nodes on only the name of the one that is pointed at is shown. */
const CROWD = 61;

/**
 * A chord, drawn towards the middle.
 * @param {Place} from
 * @param {Place} to
 */
export function chord(from, to) {
  /** @param {number} a @param {number} b */
  const bend = (a, b) => (MIDDLE + ((a + b) / 2 - MIDDLE) * 0.4).toFixed(1);
  return `M${from.x} ${from.y}Q${bend(from.x, to.x)} ${bend(from.y, to.y)} ${to.x} ${to.y}`;
}

/**
 * Where the name of a node stands. `down` is in the size of the text, which is larger on a phone.
 * @param {Place} place
 * @param {boolean} spokes
 * @param {number} lines
 * @returns {{x: number, y: number, anchor: string, turn: string, down: number}}
 */
export function label({ x, y, angle }, spokes, lines) {
  const radians = (angle * Math.PI) / 180;
  const [cos, sin] = [Math.cos(radians), Math.sin(radians)];
  const away = spokes ? 18 : 32;
  const at = { x: x + away * cos, y: y + away * sin };
  const left = cos < -0.01;
  if (spokes) {
    const turn = left ? angle + 180 : angle;
    const anchor = left ? "end" : "start";
    return { ...at, anchor, turn: `rotate(${turn} ${at.x} ${at.y})`, down: 0.32 };
  }
  const anchor = Math.abs(cos) < 0.3 ? "middle" : left ? "end" : "start";
  // The lines as a whole stand beside the node, or above or below it.
  const more = (lines - 1) * 0.57;
  return { ...at, anchor, turn: "", down: 0.32 - more + sin * (0.35 + more) };
}

/** @param {Chain} chain */
function links(chain) {
  const lines = chain.links.flatMap(([one, other]) => {
    const [from, to] = [chain.nodes[one], chain.nodes[other]];
    return from && to ? [{ from, to }] : [];
  });
  const drawing = byId("ring-links");
  const many = lines.length;
  drawing.setAttribute("class", many > 600 ? "links crowd" : many > 80 ? "links many" : "links");
  list(
    drawing,
    lines,
    ({ from, to }) => `${from.id} ${to.id}`,
    () => shape("path"),
    (path, { from, to }) => {
      const way = chord(from.place, to.place);
      if (path.getAttribute("d") !== way) {
        path.setAttribute("d", way);
      }
    },
  );
}

/**
 * @param {(id: string) => void} open
 * @returns {(node: ChainNode) => SVGGElement}
 */
function create(open) {
  return (node) => {
    const drawn = shape(
      "g",
      {},
      shape("title"),
      shape("circle", { class: "halo" }),
      shape("circle", { class: "body" }),
      shape("text", {}, shape("tspan"), shape("tspan", { class: "muted" })),
    );
    // With the keyboard nodes are opened from the table, which has the same ones.
    drawn.addEventListener("click", () => open(node.id));
    return drawn;
  };
}

/**
 * @param {Chain} chain
 * @param {(id: string) => void} open
 */
export function showNetwork(chain, open) {
  const count = chain.nodeCount;
  const nodes = chain.nodes.slice(0, count);
  links({ ...chain, nodes });
  const spokes = count >= SPOKES;
  const size = count > 60 ? 8 : spokes ? 11 : 17;
  byId("ring").setAttribute("viewBox", spokes ? AROUND : BESIDE);
  byId("ring").classList.toggle("spokes", spokes);
  byId("ring").classList.toggle("crowd", count >= CROWD);
  list(byId("ring-nodes"), nodes, (node) => node.id, create(open), (drawn, node) => {
    const leads = node.ledgers.some((it) => it.leads);
    drawn.setAttribute("class", `ring-node ${node.health}${leads ? " leads" : ""}`);
    const [title, halo, body, text] = drawn.children;
    if (!title || !halo || !body || !text) {
      return;
    }
    write(title, `${node.name}: ${state(node)}${leads ? ", leader" : ""}`);
    for (const [circle, radius] of /** @type {[Element, number][]} */ ([[halo, size + 7], [body, size]])) {
      circle.setAttribute("cx", String(node.place.x));
      circle.setAttribute("cy", String(node.place.y));
      circle.setAttribute("r", String(radius));
    }
    // The group stands below the name, unless the name is all there is to say.
    const below = node.label === node.name || spokes ? "" : (chain.groups[node.group]?.name ?? "");
    const { x, y, anchor, turn, down } = label(node.place, spokes, below ? 2 : 1);
    text.setAttribute("text-anchor", anchor);
    text.setAttribute("transform", turn);
    const [name, group] = text.children;
    for (const [line, words, shift] of /** @type {[Element, string, string][]} */ ([
      [name, spokes ? node.name : node.label, `${down.toFixed(2)}em`],
      [group, below, "1.25em"],
    ])) {
      write(line, words);
      line.setAttribute("x", x.toFixed(1));
      line.setAttribute("dy", shift);
    }
    text.setAttribute("y", y.toFixed(1));
  });
  const addons = chain.nodes.slice(count);
  const readyAddons = addons.filter((node) => node.health === "ready").length;
  const summary = [`${chain.ready - readyAddons} of ${counted(count, "node")} ready`];
  if (addons.length > 0) {
    summary.push(`${readyAddons} of ${counted(addons.length, "add-on pod")} ready`);
  }
  const silent = chain.nodes.filter((node) => node.health === "silent").length;
  if (silent > 0) {
    summary.push(`${silent} not working`);
  }
  if (chain.nodes.some((node) => node.peers !== null)) {
    summary.push(counted(chain.links.length, "connection"));
  }
  write(byId("links"), summary.join(", "));
}
