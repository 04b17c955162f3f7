// The parts that views are made of.
import { ApiError, hasRole, loadSession, request, session } from "./api.js";
import { byId, h, patch } from "./dom.js";
import { sentence } from "./format.js";
import { colourOf, findStore, model, unavailable } from "./model.js";

/** @typedef {import("./dom.js").Child} Child */
/**
 * A view is created when it is opened. `navigate` gets the parameters of the link, also when they
 * change; `update` follows that and each event of the server.
 * @typedef {{root: HTMLElement, update: () => void, navigate?: (link: Link) => void,
 *   leave?: () => void}} View
 * @typedef {{id: number, query: URLSearchParams}} Link
 */

const TOAST_MS = 6000;

/**
 * "#/view?name=value", without empty values.
 * @param {string} view
 * @param {object} values
 */
export function linkTo(view, values) {
  const query = new URLSearchParams(Object.entries(values).filter(([, value]) => value));
  return `#/${view}${String(query) && "?"}${query}`;
}

/** @param {string} title @param {Child} aside @param {Child[]} content */
export function card(title, aside, ...content) {
  return h("section.card", { key: title, "aria-label": title },
    h("div.card-head", {}, h("h2", {}, title), h("div.row.muted.small", {}, aside)), ...content);
}

/** @param {string} text */
export const empty = (text) => h("p.empty", {}, text);

/** @param {string} value */
export const valueOf = (value) =>
  (value ? h("code", {}, value) : h("span.muted", {}, "(empty)"));

/** @param {string} tone ok, warn, bad, info or "". @param {Child} text */
export const badge = (tone, text) => h(`span.badge.${tone}`, {}, text);

/** @param {string} [error] Why a server has not answered. It is too long for a table's cell. */
export const noAnswerBadge = (error) => h("span.badge.bad", { title: error }, "no answer");

/**
 * @param {string[]} titles One that begins with > is over numbers.
 * @param {[string | number, ...Child[]][]} rows Each begins with its key.
 * @param {string} ifEmpty
 */
export function table(titles, rows, ifEmpty = "") {
  if (!rows.length) return empty(ifEmpty);
  const kinds = titles.map((title) => (title.startsWith(">") ? ".num" : ""));
  const heads = titles.map((title, i) =>
    h(`th${kinds[i]}`, { scope: "col" }, title.replace(">", "")));
  const lines = rows.map(([key, ...cells]) =>
    h("tr", { key }, cells.map((cell, i) => h(`td${kinds[i]}`, {}, cell))));
  return h(`div.scroll${titles.includes(">Change") ? ".with-buttons" : ""}`, { tabindex: 0 },
    h("table", {}, h("thead", {}, h("tr", {}, heads)), h("tbody", {}, lines)));
}

/** @param {[string, Child][]} pairs */
export function facts(pairs) {
  return h("dl.facts", {}, pairs.map(([name, value]) =>
    h("div", { key: name }, h("dt", {}, name), h("dd", {}, value))));
}

/** @param {string} label @param {Child[]} controls */
export function field(label, ...controls) {
  return h("label.field", {}, h("span", {}, label), ...controls);
}

/**
 * A store's number in its colour; a star marks the leader.
 * @param {number} id
 */
export function storeChip(id, isLeader = false) {
  const store = findStore(id);
  const isDown = store && store.down;
  const title = `store ${id}${isLeader ? ", leader" : ""}${isDown ? ", down" : ""}`;
  return h(`span.chip.c${colourOf(id)}${isDown ? ".down" : ""}`,
    { role: "img", title, "aria-label": title }, isLeader ? `★ ${id}` : id);
}

/** @param {number} id */
export function regionLink(id) {
  const fault = unavailable.get(id);
  const name = fault && `region ${id}: ${fault}`;
  return h(fault ? "a.unavailable" : "a",
    { href: `#/region/${id}`, key: id, title: name, "aria-label": name }, id);
}

/** @param {number[]} ids */
export const regionLinks = (ids) => h("span.links", {}, ids.map(regionLink));

/** @param {import("./model.js").Store} store */
export function storeState(store) {
  if (!store.healthy && !store.down) return badge("warn", "reached only by PD");
  const tone = store.down || store.disk_full ? "bad" : store.state === "up" ? "ok" : "warn";
  return badge(tone, store.state + (store.disk_full ? ", disk full" : ""));
}

/** @param {number} share From 0 to 1. */
export function meter(share, tone = "") {
  return h(`span.meter.${tone}`, { "aria-hidden": "true" },
    h("span", { style: { width: `${Math.round(100 * share)}%` } }));
}

/** @param {string} text */
export function toast(text, tone = "") {
  const element = h(`div.toast.${tone}`, {}, text);
  byId("toasts").replaceChildren(...[...byId("toasts").children].slice(-2), element);
  setTimeout(() => element.remove(), TOAST_MS);
}

/** @param {unknown} error */
export function errorText(error) {
  const text = sentence(error instanceof Error ? error.message : String(error));
  if (!(error instanceof ApiError) || error.code !== "UNDETERMINED") return text;
  return `Undetermined: check whether it took effect before you repeat it. ${text}`;
}

/** @param {string} text */
export const errorNote = (text) => h("p.note.bad", { role: "alert" }, text);

/** @param {string} text @param {() => unknown} retry */
export function errorWithRetry(text, retry) {
  return h("div.stack", {}, errorNote(text),
    h("p", {}, h("button.compact", { type: "button", onclick: retry }, "Try again")));
}

/**
 * A button that changes something. If it cannot be used, it stays focusable and gives the reason.
 * @param {string} label
 * @param {string} role
 * @param {() => unknown} run May throw.
 * @param {{about?: string, obstacle?: string}} more `about` names its object for screen readers.
 */
export function action(label, role, run, { about, obstacle } = {}) {
  const reason = obstacleTo(role) || obstacle;
  const onclick = async () => {
    try {
      const refusal = (await currentObstacleTo(role)) || obstacle;
      if (refusal) toast(refusal);
      else await run();
    } catch (error) {
      toast(errorText(error), "bad");
    }
  };
  return h("button.compact", {
    type: "button",
    key: label,
    title: reason,
    "aria-label": about && `${label} ${about}`,
    "aria-disabled": reason && "true",
    onclick,
  }, label);
}

/**
 * Why a change that needs the role is not possible now.
 * @param {string} role
 */
export function obstacleTo(role) {
  if (!hasRole(role)) return `This needs the role ${role}; your token has ${session.role}.`;
  return model.connection === "live" ? undefined : "The server is not reachable.";
}

/**
 * Asks the server before it refuses for the role, which may have been raised since the login.
 * @param {string} role
 */
export async function currentObstacleTo(role) {
  try {
    if (!hasRole(role)) await loadSession();
  } catch (error) {
    return errorText(error);
  }
  return obstacleTo(role);
}

/**
 * A command with a button that copies it.
 * @param {string} text
 */
export function command(text) {
  /** @param {Event} event */
  const onclick = async (event) => {
    const code = /** @type {HTMLElement} */ (event.currentTarget).previousSibling;
    try {
      await navigator.clipboard.writeText(text);
      toast("Copied.");
    } catch (error) {
      // Pages without HTTPS have no access to the clipboard.
      const selection = getSelection();
      if (selection && code) selection.selectAllChildren(code);
      toast("The command is selected: copy it with the keyboard.");
    }
  };
  return h("span.command", {}, h("code", {}, text),
    h("button.compact.quiet", { type: "button", onclick }, "Copy"));
}

/** @param {import("./model.js").Problem} problem */
export function problemItem({ text, critical, cause, remedy, link, regions, ...problem }) {
  return h("li.problem", { key: cause + problem.command.replace(/region show.*/, "") },
    badge(critical ? "bad" : "warn", critical ? "Critical" : "Warning"),
    h("div", {},
      h("h3", {}, sentence(text)),
      h("p", {}, h("span.muted", {}, "Cause: "), cause, h("span.muted", {}, " Remedy: "), remedy),
      h("div.row", {},
        command(problem.command),
        link && h("a.button", { href: link.href }, link.label),
        regions.length > 0 && h("span.small.muted", {}, "Open region ", regionLinks(regions)))));
}

/**
 * A modal form. It is outside the view, so updates do not touch it. It closes when `submit`
 * returns, and shows the error if that throws.
 * @param {string} title
 * @param {Child[]} content
 * @param {string} confirm
 * @param {() => Promise<unknown>} submit
 */
export function openDialog(title, content, confirm, submit) {
  const errors = h("div.errors");
  const button = /** @type {HTMLButtonElement} */ (h("button.primary", {}, confirm));
  const cancel = h("button", { type: "button", onclick: () => dialog.close() }, "Cancel");
  let isBusy = false;
  /** @param {Event} event */
  const onsubmit = async (event) => {
    event.preventDefault();
    if (isBusy) return;
    isBusy = true;
    button.setAttribute("aria-disabled", "true");
    patch(errors);
    try {
      await submit();
      dialog.close();
    } catch (error) {
      if (dialog.open) patch(errors, errorNote(errorText(error)));
      else toast(errorText(error), "bad");
    }
    isBusy = false;
    button.removeAttribute("aria-disabled");
  };
  const dialog = /** @type {HTMLDialogElement} */ (
    h("dialog", { "aria-label": title, onclose: () => dialog.remove() },
      h("form.stack", { onsubmit }, h("h1", {}, title), ...content, errors,
        h("div.row.end", {}, cancel, button))));
  document.body.append(dialog);
  dialog.showModal();
  return button;
}

/**
 * The latest answer to a request. An earlier request that ends later is ignored.
 * @param {() => void} update
 */
export function resource(update) {
  let serial = 0;
  const state = {
    value: /** @type {any} */ (null),
    error: "",
    isLoading: false,
    /** @param {string} url */
    async load(url) {
      const own = ++serial;
      state.isLoading = true;
      const result = await request("GET", url).then((value) => ({ value, error: "" }),
        (error) => ({ value: null, error: errorText(error) }));
      if (own !== serial) return;
      Object.assign(state, result, { isLoading: false });
      update();
    },
  };
  return state;
}
