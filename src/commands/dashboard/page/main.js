// Shows one chain at a time, and opens a node when it is chosen.

import { showLedgers } from "./blocks.js";
import { showEndpoints } from "./connect.js";
import { byId, element, list, toggle, write } from "./dom.js";
import { showEvents } from "./events.js";
import { closeLog, offerContainers, openLog } from "./log.js";
import { showNetwork } from "./network.js";
import { showFacts, showNodes } from "./nodes.js";
import { follow } from "./state.js";
import { findTransaction, showTransactions } from "./transactions.js";
import { tick } from "./words.js";

/**
 * @typedef {import("./state.js").Chain} Chain
 * @typedef {import("./state.js").State} State
 */

/** @type {State | undefined} */
let known;

/** The name of the chain that was chosen. */
let chainName = "";

/** The id of the node that is open. */
let openNode = "";

const dialog = /** @type {HTMLDialogElement} */ (byId("node"));
const filter = /** @type {HTMLInputElement} */ (byId("filter"));
const search = /** @type {HTMLInputElement} */ (byId("search"));
const container = /** @type {HTMLSelectElement} */ (byId("container"));

/** The chain that the address names, or the first one if it names none. */
function chosen() {
  // The address may also name a part of the page.
  chainName = new URLSearchParams(location.hash.slice(1)).get("chain") ?? chainName;
  return known?.chains.find((chain) => chainName === "" || chain.name === chainName);
}

function openedNode() {
  return chosen()?.nodes.find((node) => node.id === openNode);
}

/** @param {string} id */
function open(id) {
  const chain = chosen();
  const node = chain?.nodes.find((it) => it.id === id);
  if (!chain || !node) {
    return;
  }
  openNode = id;
  showFacts(node, chain);
  offerContainers(node.containers);
  openLog(chain, openedNode, "");
  dialog.showModal();
}

/** @param {Chain[]} chains */
function showChains(chains) {
  const current = chosen();
  list(
    byId("chains"),
    chains,
    (chain) => chain.name,
    (chain) => {
      const link = element("a", "", element("i", "dot"), chain.name);
      link.href = `#chain=${encodeURIComponent(chain.name)}`;
      return link;
    },
    (link, chain) => {
      const well = chain.commits.state !== "no" && chain.faults.length === 0 && chain.nodes.every((it) => ["ready", "stopped"].includes(it.health));
      link.firstElementChild?.setAttribute("class", `dot ${well ? "ready" : "failed"}`);
      if (chain === current) {
        link.setAttribute("aria-current", "true");
      } else {
        link.removeAttribute("aria-current");
      }
    },
  );
  toggle(byId("chains"), chains.some((chain) => chain !== current));
}

/** @param {import("./state.js").Fault[]} faults */
function showFaults(faults) {
  list(
    byId("faults"),
    faults,
    (fault) => fault.message,
    (fault) => {
      const line = element("li", "", element("p", "", fault.message));
      if (fault.hint) {
        line.append(element("code", "", fault.hint));
      }
      return line;
    },
    () => {},
  );
}

/** @param {Chain["schedules"]} schedules */
function showSchedules(schedules) {
  list(
    byId("schedules"),
    schedules,
    (schedule) => schedule.name,
    () => element("p"),
    (line, { name, cron, status, lastSuccess }) => {
      const last = lastSuccess ? new Date(lastSuccess).toLocaleString() : "never";
      write(line, `schedule ${name} (${cron}) · ${status} · last success: ${last}`);
    },
  );
}

/** @param {Chain["members"]} members */
function showMembers(members) {
  toggle(byId("parties"), members.length > 0);
  list(
    byId("members"),
    members,
    (member) => member.id,
    () => element("tr", "", element("td"), element("td"), element("td"), element("td")),
    (row, { party, name, votes, state, heights, reason }) => {
      const height = Object.entries(heights).map((entry) => entry.join(" ").trim());
      const texts = [party, votes ? `${name} (voter)` : name, reason ? `${state}: ${reason}` : state, height.join(", ")];
      [...row.cells].forEach((cell, index) => write(cell, texts[index] || "?"));
    },
  );
}

/**
 * Says whether enough nodes work to commit transactions, and which failures the chain survives.
 * @param {Chain} chain
 */
function verdict({ commits, tolerance, members }) {
  if (commits.state === "no") {
    return `Cannot commit: ${commits.reason}`;
  }
  if (commits.state !== "yes") {
    return `Unknown whether the chain can commit${commits.reason ? `: ${commits.reason}` : ""}`;
  }
  if (!tolerance) {
    return "Enough nodes to commit";
  }
  const losses = [
    tolerance.voters > 0 && `${tolerance.voters} ${tolerance.voters === 1 ? "voter" : "voters"}`,
    tolerance.kubernetesNode.survives && "any Kubernetes node",
    tolerance.zone?.survives && "any zone",
  ].filter(Boolean);
  const margin = losses.length > 0 ? `survives the loss of ${losses.join(" or ")}` : "one failure can halt the chain";
  /** @type {[string, import("./state.js").Domains | undefined][]} */
  const domains = [["Kubernetes node", tolerance.kubernetesNode], ["zone", tolerance.zone]];
  const warnings = domains.map(([noun, it]) => (it?.critical?.length ? ` · halts without ${noun} ${it.critical.join(" or ")}` : ""));
  // A transaction may also need nodes without a vote.
  const isPartial = members.some((member) => member.state === "unknown");
  return `Enough nodes to commit${isPartial ? " if the unknown nodes of other parties run" : ""} · ${margin}${warnings.join("")}`;
}

/**
 * @param {Chain} chain
 * @param {string} context
 */
function about({ stack, namespace, activity }, context) {
  return [stack, `namespace ${namespace}`, context, activity && `${activity} (in progress)`].filter(Boolean).join(" · ");
}

function show() {
  if (!known) {
    return;
  }
  const { chains, problem } = known;
  const chain = chosen();
  const missing = chainName ? `Chain ${chainName} is not in this dashboard.` : "No chains found in this namespace.";
  write(byId("notice"), problem ?? (chain ? "" : missing));
  toggle(byId("notice"), problem !== null || !chain);
  toggle(byId("chain"), chain !== undefined);
  write(byId("verdict"), chain && problem === null ? verdict(chain) : "");
  const isHalted = problem === null && chain?.commits.state === "no";
  byId("verdict").classList.toggle("halted", isHalted);
  document.title = chain ? `${isHalted ? "Halted: " : ""}${chain.name} – kubectl chain` : "kubectl chain";
  write(byId("name"), chain?.name ?? "kubectl chain");
  write(byId("about"), chain ? about(chain, known.context) : "");
  showChains(chains);
  showFaults(chain?.faults ?? []);
  showSchedules(chain?.schedules ?? []);
  if (!chain) {
    return;
  }
  showLedgers(chain);
  showNetwork(chain, open);
  showNodes(chain, filter.value.trim(), open);
  showMembers(chain.members);
  showEndpoints(chain);
  showTransactions(chain);
  showEvents(chain);
  const node = openedNode();
  if (dialog.open && node) {
    showFacts(node, chain);
  }
}

dialog.addEventListener("close", closeLog);
// A click beside the dialog closes it.
dialog.addEventListener("click", (event) => {
  if (event.target === dialog && event.clientX < dialog.getBoundingClientRect().left) {
    dialog.close();
  }
});
container.addEventListener("change", () => {
  const chain = chosen();
  if (chain) {
    openLog(chain, openedNode, container.value);
  }
});
filter.addEventListener("input", show);
search.addEventListener("keydown", ({ key }) => key === "Enter" && findTransaction(chosen()?.name ?? "", search));
search.addEventListener("input", () => toggle(byId("found"), false));
addEventListener("hashchange", () => {
  dialog.close();
  search.value = "";
  findTransaction("", search);
  show();
});
setInterval(tick, 1000);

follow(
  (state) => {
    known = state;
    document.body.classList.remove("lost");
    show();
  },
  () => {
    document.body.classList.add("lost");
    write(byId("verdict"), "");
    write(byId("notice"), "Cannot connect to kubectl chain dashboard. This page is out of date.");
    toggle(byId("notice"), true);
  },
);
