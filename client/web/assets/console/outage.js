// While regions have no quorum or no leader: which data is unavailable, and what to do.
import { h } from "./dom.js";
import { counted, sentence, whole } from "./format.js";
import { findStore, model, unavailable } from "./model.js";
import { card, command, regionLinks } from "./widgets.js";

const RANGES_IN_BANNER = 3;
const MAX_STORES_NAMED = 5;
const MAX_REGIONS_NAMED = 30;

function causeText() {
  const { no_quorum: noQuorum, no_leader: noLeader, stores } = model.outage;
  const names = stores.slice(0, MAX_STORES_NAMED).map((id) => {
    const store = findStore(id);
    return `store ${id}${store ? ` (${store.address})` : ""}`;
  });
  if (stores.length > names.length) names.push(`${stores.length - names.length} more`);
  return [noQuorum.length && `${whole(noQuorum.length)} without a quorum`,
    noLeader.length && `${whole(noLeader.length)} without a leader`].filter(Boolean).join(", ") +
    (names.length ? `. Down: ${names.join(", ")}.` : ".");
}

/** Above every view. */
export function outageBanner() {
  if (!unavailable.size) return null;
  const { ranges, more_ranges: isCut } = model.outage;
  const texts = ranges.slice(0, RANGES_IN_BANNER).map((range) => range.text);
  const more = ranges.length - texts.length;
  const reachesNothing = ![...model.members, ...model.stores].some((server) => server.healthy);
  return [
    reachesNothing && h("p", {}, h("strong", {}, "No server answers. "),
      "If only this web server has lost its network, the cluster may still serve others."),
    h("p", {}, h("strong", {}, `Unavailable: no reads or writes in ${whole(unavailable.size)} of ` +
      `${counted(model.status.totals?.regions ?? model.regions.length, "region")}.`),
    ` ${causeText()}`),
    h("p", {}, h("strong", {}, "Data: "),
      texts.join("; ") || "none, these regions lie outside of all keyspaces", more > 0 && ["; ",
        h("a", { href: "#/overview" }, `${isCut ? "over " : ""}${counted(more, "more range")}`)]),
    ...model.status.problems.filter((problem) => problem.unavailable).map((problem) =>
      h("p", {}, h("strong", {}, "Remedy: "), `${problem.remedy} `, command(problem.command))),
  ];
}

export function outageCard() {
  if (!unavailable.size) return null;
  const { ranges, more_ranges: isCut } = model.outage;
  const ids = [...unavailable.keys()];
  return card("Unavailable data", isCut && `only the first ${ranges.length} ranges are listed`,
    h("ul.ranges", {}, ranges.map((range) => h("li", {}, sentence(range.text)))),
    h("p.small.muted", {}, "Regions: ", regionLinks(ids.slice(0, MAX_REGIONS_NAMED)),
      ids.length > MAX_REGIONS_NAMED && ` and ${whole(ids.length - MAX_REGIONS_NAMED)} more`));
}

/**
 * For the pages of a region and of its keys.
 * @param {number} id
 */
export function outageNote(id) {
  return unavailable.has(id) && h("p.note.bad.outage", {},
    `Region ${id} has ${unavailable.get(id)}: its keys can be neither read nor written.`);
}
