// The frame of the console: login, the stream of events, banners, and the choice of the view.
import { ApiError, follow, hasOnlyGrants, loadSession, request, session } from "./api.js";
import { auditView } from "./audit.js";
import { backupsView } from "./backups.js";
import { byId, h, input, patch } from "./dom.js";
import { clock, counted } from "./format.js";
import { encryptionView } from "./encryption.js";
import { heatView } from "./heat.js";
import { keysView } from "./keys.js";
import { applyEvent, model, unavailable } from "./model.js";
import { outageBanner } from "./outage.js";
import { overviewView } from "./overview.js";
import { regionView } from "./region.js";
import { ringView } from "./ring.js";
import { schedulingView } from "./scheduling.js";
import { serversView } from "./servers.js";
import { settingsView } from "./settings.js";
import { sqlView } from "./sql.js";
import { storeView } from "./store.js";
import { transactionsView } from "./transactions.js";
import { usageView } from "./usage.js";
import { linkToKeys, usersView } from "./users.js";
import { badge, errorNote, errorText, field, linkTo, toast } from "./widgets.js";

/** @typedef {import("./widgets.js").View} View */

/** @type {Map<string, () => View>} */
const VIEWS = new Map(Object.entries({
  overview: overviewView,
  ring: ringView,
  heat: heatView,
  keys: keysView,
  sql: sqlView,
  region: regionView,
  store: storeView,
  servers: serversView,
  transactions: transactionsView,
  users: usersView,
  usage: usageView,
  audit: auditView,
  backups: backupsView,
  encryption: encryptionView,
  scheduling: schedulingView,
  settings: settingsView,
}));
const VIEWS_WITHOUT_ROLE = ["users", "keys", "sql", "usage"];
const GRANTS_INTERVAL_MS = 3000;
const THEMES = ["auto", "light", "dark"];
const RETRY_MS = 1000;

/** @type {{name: string, view: View} | null} */
let current = null;
let stopFollowing = () => {};
let lastEventAt = 0;
/** @type {boolean | null} Whether the page holds a user's grants, or the cluster's state. */
let followsGrants = null;

/** @param {string} name */
const isOffered = (name) => (hasOnlyGrants() ? VIEWS_WITHOUT_ROLE.includes(name) : VIEWS.has(name));
/** @param {Element} link */
const viewOf = (link) => (/^#\/(\w+)/.exec(link.getAttribute("href") || "") || [])[1];

function clusterOutage() {
  const answering = model.members.filter((member) => member.healthy).length;
  if (model.members.length && answering * 2 <= model.members.length) {
    return `${answering} of ${counted(model.members.length, "PD member")} answer`;
  }
  return model.status.error;
}

function bannerContent() {
  if (model.connection === "lost") {
    const since = lastEventAt ? ` The page shows the state of ${clock(lastEventAt)}.` : "";
    return [h("strong", {}, "The server is not reachable."), `${since} Reconnecting…`];
  }
  if (!session.role || !clusterOutage()) return null;
  return [h("strong", {}, "The cluster is not reachable."),
    " Regions and settings may be out of date. Reconnecting… ",
    h("span.small", {}, `(${clusterOutage()})`)];
}

function healthBadge() {
  const { problems, complete } = model.status;
  if (model.connection === "lost") return badge("bad", "Offline");
  if (!session.role || hasOnlyGrants()) return null;
  if (unavailable.size) return h("a", { href: "#/overview" }, badge("bad", "Unavailable"));
  if (clusterOutage()) return badge("bad", "No cluster");
  if (!complete) return badge("", "Connecting");
  if (!problems.length) return badge("ok", "Healthy");
  const tone = problems.some((problem) => problem.critical) ? "bad" : "warn";
  return h("a", { href: "#/overview" }, badge(tone, counted(problems.length, "problem")));
}

function render() {
  patch(byId("banner"), bannerContent());
  patch(byId("outage"), session.role && model.connection === "live" && outageBanner());
  patch(byId("health"), healthBadge());
  patch(byId("user"), session.login && session.role && [
    h("span.muted.small.name", {}, `${session.name} (${session.role})`),
    h("button.quiet.compact", { type: "button", onclick: logOut }, "Log out")]);
  byId("view").classList.toggle("stale", model.connection === "lost");
  if (current) current.view.update();
}

function leaveView() {
  if (current && current.view.leave) current.view.leave();
  current = null;
}

function route() {
  if (!session.role) return;
  const [, word, id, query] = /^#?\/?(\w*)\/?(\d*)[^?]*\??(.*)/.exec(location.hash) || [];
  const name = isOffered(word) ? word : hasOnlyGrants() ? "users" : "overview";
  if (!current || current.name !== name) {
    leaveView();
    current = { name, view: (VIEWS.get(name) || overviewView)() };
    const hadFocus = byId("view").contains(document.activeElement);
    byId("view").replaceChildren(current.view.root);
    if (hadFocus) byId("view").focus({ preventScroll: true });
    scrollTo(0, 0);
  }
  for (const link of document.querySelectorAll("nav a")) {
    const isCurrent = viewOf(link) === name;
    link.toggleAttribute("hidden", !!viewOf(link) && !isOffered(viewOf(link)));
    link.setAttribute("aria-current", isCurrent ? "page" : "false");
    if (isCurrent) document.title = `${link.textContent} · Flotilla`;
  }
  for (const group of document.querySelectorAll("nav div")) {
    group.toggleAttribute("hidden", !group.querySelector("a:not([hidden])"));
  }
  const { navigate } = current.view;
  if (navigate) navigate({ id: Number(id), query: new URLSearchParams(query) });
  render();
}

/** @param {import("./users.js").Users} users */
function offerKeyspaces({ holders }) {
  const grants = holders.flatMap((holder) => holder.grants);
  model.spaces = [...new Set(grants.map((grant) => grant.keyspace))]
    .map((keyspace, id) => ({ id, keyspace, transactional: false, arcs: 0 }));
  // The default keyspace is usually not the user's.
  const keys = grants.find((grant) => !grant.database);
  const sql = grants.find((grant) => !grant.prefix_hex);
  for (const link of document.querySelectorAll("nav a")) {
    if (keys && viewOf(link) === "keys") link.setAttribute("href", linkToKeys(keys));
    if (sql && viewOf(link) === "sql") {
      link.setAttribute("href", linkTo("sql", { keyspace: sql.keyspace, db: sql.database }));
    }
  }
}

/** Takes the place of the cluster's events, until the returned function is called. */
function followGrants() {
  let isStopped = false;
  const poll = async () => {
    if (isStopped) return;
    if (!document.hidden) {
      const users = await loadSession().then(() => request("GET", "api/users")).catch(() => null);
      if (isStopped) return;
      if (users) offerKeyspaces(users);
      model.connection = users ? "live" : "lost";
      render();
    }
    setTimeout(poll, GRANTS_INTERVAL_MS);
  };
  poll();
  return () => {
    isStopped = true;
  };
}

function start() {
  stopFollowing();
  // This drops what the page holds from the earlier role.
  if (followsGrants === !hasOnlyGrants()) return location.reload();
  followsGrants = hasOnlyGrants();
  stopFollowing = followsGrants ? followGrants() : follow("api/events", (event, isSnapshot) => {
    lastEventAt = Date.now();
    applyEvent(event, isSnapshot);
    render();
  }, () => {
    model.connection = "lost";
    render();
    // A stream does not reveal why it failed. If the token was revoked, this ends the session.
    loadSession().catch(() => {});
  });
  route();
}

/** @param {string} why */
function showLogin(why) {
  stopFollowing();
  leaveView();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  Object.assign(session, { login: true, name: "", role: "" });
  model.connection = "connecting";
  const token = input({ id: "token", type: "password", required: true });
  const errors = h("div.errors", {}, why && errorNote(why));
  /** @param {Event} event */
  const onsubmit = async (event) => {
    event.preventDefault();
    try {
      await loadSession(token.value.trim());
      start();
    } catch (error) {
      patch(errors, errorNote(errorText(error)));
    }
  };
  byId("view").replaceChildren(h("form.card.stack.login", { onsubmit },
    h("h1", {}, "Log in"), field("Token", token), errors, h("button.primary", {}, "Log in"),
    h("p.muted.small", {}, "Use a JWT, or a token of ",
      h("code", {}, "flotilla token create"), " or ",
      h("code", {}, "flotilla web token create"), ".")));
  token.focus();
  render();
}

async function logOut() {
  try {
    await request("DELETE", "api/session");
    // Also drops the data that the page holds.
    location.reload();
  } catch (error) {
    toast(errorText(error), "bad");
  }
}

async function connect() {
  try {
    await loadSession();
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) return showLogin("");
    model.connection = "lost";
    setTimeout(connect, RETRY_MS);
    return render();
  }
  start();
}

/** @param {number} step 1: the next theme. */
function applyTheme(step) {
  const root = document.documentElement;
  let theme = root.dataset.theme || "auto";
  try {
    theme = THEMES[(Math.max(0, THEMES.indexOf(localStorage["flotilla-theme"])) + step) % 3];
    if (step) localStorage["flotilla-theme"] = theme;
  } catch (error) {
    // The browser denies storage: the choice lasts as long as the page.
    theme = THEMES[(THEMES.indexOf(theme) + step) % 3];
  }
  root.dataset.theme = theme;
  byId("theme").textContent = `Theme: ${theme}`;
  render();
}

session.onExpired = () => showLogin("The token is no longer valid.");
session.onRoleChanged = () => (followsGrants === hasOnlyGrants() ? render() : start());
byId("theme").onclick = () => applyTheme(1);
byId("skip").onclick = () => byId("view").focus();
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", render);
addEventListener("hashchange", route);
applyTheme(0);
connect();
