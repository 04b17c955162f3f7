// The view Audit: the latest changes and events of the audit log.
import { hasRole, request } from "./api.js";
import { h, patch } from "./dom.js";
import { clock } from "./format.js";
import { model } from "./model.js";
import { card, empty, errorText, errorWithRetry, obstacleTo, valueOf } from "./widgets.js";

/**
 * @typedef {{id: number, trail: string, at_ms: number, who: string, address: string,
 *   action: string, subject: string,
 *   changes: {name: string, before: string, after: string}[]}} AuditEntry
 */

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
export function auditView() {
  const audit = h("div");
  /** @type {AuditEntry[] | null} */
  let entries = null;
  let error = "";
  let loadedId = -1;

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
    patch(audit, auditContent());
  }

  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Audit"),
    card("Audit trail", "the latest 100 entries", audit));
  return { root, update };
}
