// The endpoints that applications use, and the command that forwards them.

import { byId, element, list, toggle, write } from "./dom.js";

/** @param {import("./state.js").Chain} chain */
export function showEndpoints(chain) {
  const published = chain.endpoints.some((endpoint) => endpoint.outside !== "");
  list(
    byId("connect-endpoints"),
    chain.endpoints,
    (endpoint) => JSON.stringify([published, endpoint]),
    ({ name, url, outside }) => {
      const addresses = published ? [url, outside] : [url];
      const cells = addresses.map((address) => element("td", "", element("code", "", address)));
      return element("tr", "", Object.assign(element("th", "", name), { scope: "row" }), ...cells);
    },
    () => {},
  );
  write(byId("connect-command"), chain.connectCommand);
  toggle(byId("connect-outside"), published);
  toggle(byId("connect"), chain.endpoints.length > 0);
}
