// The view Settings: the options that can change at runtime, and the audit log.
import { hasRole, request } from "./api.js";
import { h, input, patch, select } from "./dom.js";
import { clock } from "./format.js";
import { model } from "./model.js";
import {
  action, badge, card, empty, errorText, errorWithRetry, facts, field, linkTo, obstacleTo,
  openDialog, table, toast,
} from "./widgets.js";

/** @typedef {import("./model.js").Option} Option */
/**
 * @typedef {{id: number, trail: string, at_ms: number, who: string, address: string,
 *   action: string, subject: string,
 *   changes: {name: string, before: string, after: string}[]}} AuditEntry
 */

/** @param {string} value */
const valueOf = (value) => (value ? h("code", {}, value) : h("span.muted", {}, "(empty)"));

/** @param {Option} option */
const urlOf = (option) => `api/options/${encodeURIComponent(option.name)}`;

/** @param {Option} option */
function openEditor(option) {
  const isSwitch = ["true", "false"].includes(option.default);
  const value = isSwitch
    ? select({ name: "value" }, [["true", "true"], ["false", "false"]])
    : input({ name: "value", class: "mono" });
  value.value = option.value;
  openDialog(option.name, [
    h("p", {}, option.description),
    facts([["Now", valueOf(option.value)], ["Default", valueOf(option.default)]]),
    field("New value", value),
  ], "Apply", async () => {
    const { changed } = await request("PUT", urlOf(option), { value: value.value.trim() });
    toast(changed.length ? `${option.name} is ${changed[0].value}.` : "Nothing changed.");
  });
}

/** @param {Option} option */
function openReset(option) {
  openDialog(`Reset ${option.name}`,
    [facts([["Now", valueOf(option.value)], ["Then", valueOf(option.default)]])], "Reset",
    () => request("DELETE", urlOf(option)));
}

/** @param {Option[]} options */
function optionTable(options) {
  return table(["Option", "Value", "Default", ">Change"], options.map((option) => [
    option.name,
    h("div.prose", {}, h("code.strong", {}, option.name),
      h("p.muted.small", {}, option.description)),
    h("div.row", {}, valueOf(option.value), option.is_set && badge("info", "set")),
    h("span.muted", {}, valueOf(option.default)),
    h("span.chips", {},
      option.is_set && action("Reset…", "admin", () => openReset(option), { about: option.name }),
      action("Edit…", "admin", () => openEditor(option), { about: option.name })),
  ]), model.options.length ? "No option matches." : "PD has not reported its options.");
}

/** @param {AuditEntry} entry */
function auditItem({ id, at_ms: at, who, address, subject, changes, ...entry }) {
  return h("li", { key: id },
    h("p", {}, h("strong", {}, `${entry.action} ${subject}`)),
    changes.map(({ name, before, after }) =>
      h("p.small", {}, `${name}: `, entry.trail === "changes" && [valueOf(before), " → "],
        valueOf(after))),
    h("p.muted.small", {},
      `${new Date(at).toLocaleDateString("sv")} ${clock(at)} · ${who || "no TLS"}`,
      address && ` at ${address}`));
}

/** @returns {import("./widgets.js").View} */
export function settingsView() {
  const filter = input({ type: "search", placeholder: "Filter", "aria-label": "Filter options" });
  const onlySet = input({ type: "checkbox", onchange: update });
  const options = h("div");
  const audit = h("div");
  /** @type {AuditEntry[] | null} */
  let entries = null;
  let error = "";
  let loadedId = -1;
  filter.oninput = () => {
    history.replaceState(null, "", linkTo("settings", { filter: filter.value }));
    update();
  };

  async function loadAudit() {
    const id = (loadedId = model.status.audit_id);
    try {
      const answer = await request("GET", "api/audit");
      if (id === loadedId) [entries, error] = [answer.entries, ""];
    } catch (failure) {
      error = errorText(failure);
    }
    update();
  }

  function auditContent() {
    if (!hasRole("admin")) return empty(obstacleTo("admin") || "");
    if (error) return errorWithRetry(error, loadAudit);
    if (!entries || !entries.length) return empty(entries ? "No changes yet." : "Loading.");
    return h("ol.audit", { tabindex: 0 }, entries.map(auditItem));
  }

  function update() {
    const { complete, audit_id: auditId } = model.status;
    if (hasRole("admin") && complete && loadedId !== auditId) loadAudit();
    const words = filter.value.toLowerCase().split(/\s+/);
    patch(options, optionTable(model.options.filter((option) => {
      const text = `${option.name} ${option.description}`.toLowerCase();
      return words.every((word) => text.includes(word)) && (option.is_set || !onlySet.checked);
    })));
    patch(audit, auditContent());
  }

  const root = h("div.split", {}, h("h1.visually-hidden", {}, "Settings"),
    card("Options", [h("label.check", {}, onlySet, "Only those set"), filter], options),
    card("Audit trail", "the latest 100 entries", audit));
  return { root, update, navigate: ({ query }) => (filter.value = query.get("filter") || "") };
}
