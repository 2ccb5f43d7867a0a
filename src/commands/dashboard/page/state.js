// The state of the chains, as the program sends it. A request for the next one is always under way; it is answered when something
// has changed, so that the page follows at once and an idle chain costs nothing.

/**
 * @typedef {{message: string, hint?: string}} Fault
 * @typedef {{height: number, timeMs: number}} Block
 * @typedef {{name: string, height: number, leader: string | null, blockTimeMs: number | null, blocks: Block[]}} Ledger
 * @typedef {{name: string, height: number, behind: number, part: string, leads: boolean}} NodeLedger
 * @typedef {"ready" | "starting" | "silent" | "failed" | "stopped"} Health
 * @typedef {{service: string, port: string, inside: string, outside?: string}} Endpoint
 * @typedef {{survives: boolean, critical?: string[]}} Domains
 * @typedef {{x: number, y: number, angle: number}} Place
 * @typedef {{
 *   id: string, name: string, label: string, kind: string, group: number, health: Health, status: string,
 *   why: string | null, hint: string | null, containers: string[], restarts: number, created: string | null,
 *   host: string | null, place: Place, ledgers: NodeLedger[], peers: number | null, endpoints: Endpoint[],
 * }} ChainNode
 * @typedef {{
 *   timeMs: number, warning: boolean, reason: string, message: string, object: string, node: string | null, count: number,
 * }} ChainEvent
 * @typedef {{
 *   serial: number, ledger: string, id: string, block: number, group?: {count: number, firstBlock: number}, timeMs?: number,
 *   from: string, to: string, status: string, failed: boolean,
 * }} Transaction
 * @typedef {{
 *   name: string, namespace: string, stack: string, activity: string | null, faults: Fault[], ready: number,
 *   ledgerWord: string, groups: {name: string, size: number}[], nodes: ChainNode[], links: [number, number][],
 *   ledgers: Ledger[], events: ChainEvent[], transactions: Transaction[], connectCommand: string, logsCommand: string,
 *   endpoints: {name: string, url: string, outside: string}[], nodeCount: number,
 *   members: {id: string, name: string, party: string, votes: boolean, state: string, heights: Record<string, number>, reason?: string}[],
 *   commits: {state: "yes" | "no" | "unknown", reason?: string},
 *   tolerance: {unavailable?: string[], voters: number, kubernetesNode: Domains, zone?: Domains} | null,
 *   schedules: {name: string, cron: string, status: string, lastSuccess?: string}[],
 * }} Chain
 * @typedef {{version: number, namespace: string, context: string, problem: string | null, chains: Chain[]}} State
 */

/** Milliseconds until the next attempt after one that failed. */
const RETRY_MS = 2000;

/** The program answers within 20 seconds, even if nothing has changed. */
const TIMEOUT_MS = 25000;

/**
 * Sends a request to the program, and returns its JSON answer. Fails after a timeout.
 * @param {string} path
 * @param {Record<string, string>} query
 * @returns {Promise<any>}
 */
export async function ask(path, query) {
  const answer = await fetch(`${path}?${new URLSearchParams(query)}`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!answer.ok) {
    throw new Error(answer.statusText);
  }
  return answer.json();
}

/** The answer to a lookup if the program does not respond. */
export const NO_ANSWER = { problem: "Cannot connect to kubectl chain dashboard." };

/**
 * Follows the state for as long as the page is open.
 * @param {(state: State) => void} show called with each new state
 * @param {() => void} lose called when the program does not answer
 */
export async function follow(show, lose) {
  let version = 0;
  for (;;) {
    try {
      /** @type {State} */
      const state = await ask("state", { after: String(version) });
      if (state.version !== version) {
        version = state.version;
        show(state);
      }
    } catch {
      lose();
      version = 0;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}
