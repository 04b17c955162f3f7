// The view Users: all users and grants for an administrator, and its own part for a user.
import { hasRole } from "./api.js";
import { h, input, patch } from "./dom.js";
import { NONE, fromHex, toText, whole } from "./format.js";
import { badge, card, command, empty, errorNote, linkTo, resource, table } from "./widgets.js";

/**
 * @typedef {{right: string, text: string, keyspace: string, prefix_hex: string,
 *   database: string}} Grant
 * @typedef {{name: string, is_group: boolean, role: string, groups: string[], grants: Grant[],
 *   certificates: number[], tokens: number[]}} Holder The numbers are expiries in seconds, or 0.
 * @typedef {{has_tls: boolean, has_keyspaces: boolean, mode: string, holders: Holder[],
 *   guests: Holder[], issuers: {name: string, url: string, is_fetched: boolean}[]}} Users
 */

const INTERVAL_MS = 5000;
const MAX_ROWS = 200;
// As the alert FlotillaUserCertificateExpires.
const SOON_MS = 14 * 86400 * 1000;

/** @param {Grant} grant */
export function linkToKeys({ keyspace, prefix_hex: hex, database }) {
  if (database) return linkTo("sql", { keyspace, db: database });
  const text = toText(fromHex(hex));
  const isPlain = text !== null && !/\p{C}/u.test(text);
  return linkTo("keys", isPlain ? { keyspace, q: text } : { keyspace, q: hex, hex: "1" });
}

/** @param {number[]} expiries */
function validity(expiries) {
  if (!expiries.length) return NONE;
  if (expiries.includes(0)) return "no expiry";
  const last = 1000 * Math.max(...expiries);
  const text = `until ${new Date(last).toLocaleDateString("sv")}`;
  if (last <= Date.now()) return badge("bad", "expired");
  return last < Date.now() + SOON_MS ? badge("warn", text) : text;
}

/** @param {Holder} holder @param {Users} users */
function holderCells({ name, is_group: isGroup, role, grants }, users) {
  const lines = grants.map((grant) => h("p", {}, `${grant.right} on `,
    // The server reaches either the keyspaces or the keys without one.
    !!grant.keyspace === users.has_keyspaces
      ? h("a", { href: linkToKeys(grant) }, grant.text) : grant.text));
  return [h("div.row", {}, name, isGroup && badge("", "group")),
    role === "none" ? NONE : badge("info", role),
    lines.length ? h("div.prose", {}, lines) : NONE];
}

/** @param {Users} users @param {string} filter */
function cardsOf(users, filter) {
  if (!users.has_tls) return card("Users", null, empty("A cluster without TLS has no users."));
  /** @param {string} title @param {Holder[]} holders @param {boolean} isComplete */
  const list = (title, holders, isComplete) => {
    const found = holders.filter(({ name, role, groups, grants }) =>
      [name, role, ...groups, ...grants.map((grant) => grant.text)]
        .some((text) => text.toLowerCase().includes(filter)));
    return card(title, found.length > MAX_ROWS && `the first ${MAX_ROWS} of ${whole(found.length)}`,
      table(["Name", "Role", "Grants", ...(isComplete ? ["Groups", "Certificates", "Tokens"] : [])],
        found.slice(0, MAX_ROWS).map((one) => [one.name, ...holderCells(one, users), ...(isComplete
          ? [one.groups.join(", ") || NONE, validity(one.certificates), validity(one.tokens)]
          : [])]), filter ? "No user or group matches." : "There are no users yet."));
  };
  if (!hasRole("admin")) {
    return [list("Your rights", users.holders, true),
      users.guests.length > 0 && list("Others with rights on your keys", users.guests, false)];
  }
  return [
    users.mode !== "enforce" && h("p.note.warn", {}, `The access mode is ${users.mode}, so `,
      "certificates with the role client have all keys",
      users.mode === "open" ? ", unless they name a user." : "."),
    list("Users and groups", users.holders, true),
    card("Issuers", null, table(["Name", "URL", "Keys"], users.issuers.map((one) =>
      [one.name, one.name, one.url, one.is_fetched ? "fetched by PD" : "set by command"]),
    "No issuer of JWTs is trusted.")),
    command("flotilla grant USER write --keyspace KEYSPACE"),
  ];
}

/** @returns {import("./widgets.js").View} */
export function usersView() {
  const users = resource(update);
  const filter = input(
    { type: "search", placeholder: "Filter", "aria-label": "Filter users", oninput: update });
  const content = h("div.stack");
  const load = () => users.isLoading || document.hidden || users.load("api/users");
  const timer = setInterval(load, INTERVAL_MS);

  function update() {
    patch(content, users.value ? cardsOf(users.value, filter.value.trim().toLowerCase())
      : card("Users", null, users.error ? errorNote(users.error) : empty("Loading.")));
  }

  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Users"), h("div.row", {}, filter),
    content);
  return { root, update, navigate: load, leave: () => clearInterval(timer) };
}
